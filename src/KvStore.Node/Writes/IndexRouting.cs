using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Writes;

/// <summary>
/// Predicts that a write will need a coordinator for its index entries, which saves the log entry that would refuse it.
/// A wrong prediction affects only the speed.
/// </summary>
internal static class IndexRouting
{
    /// <summary>Whether the batch's first command writes a record of an index that extends beyond the group.</summary>
    public static bool BeginsWithRemoteEntries(GroupStateMachine machine, in ValidatedCommands batch)
    {
        if (machine.Indexes.IsEmpty || machine.Owned.Find(batch.Route.Range) is not { } range) return false;
        var commands = RangeCommandsView.CommandBytesOf(batch.Bytes.Span);
        commands.MoveNext();
        var first = CommandView.Read(commands.Current);
        var keyspace = range.Descriptor.Keyspace;
        if (first.Kind != CommandKind.Transaction)
            return first.Kind != CommandKind.Increment && HasRemoteEntries(machine, keyspace, first.Key);

        // Other transactions are tried here first, because an update often changes no entry. One that takes over a
        // reservation cannot be tried, because it would lose the reservation.
        return batch.AcrossRanges
            && Transaction.Parser.ParseFrom(first.Transaction) is { Reservation.IsEmpty: false } transaction
            && AccessedKeys.AllOf(transaction).Exists(use => HasRemoteEntries(machine, keyspace, use.Key.Span));
    }

    private static bool HasRemoteEntries(GroupStateMachine machine, KeyspaceId keyspace, ReadOnlySpan<byte> key)
    {
        foreach (var schema in machine.Indexes.Of(keyspace))
            if (schema.Covers(key) && !machine.Owned.HasWhole(schema.Id)) return true;
        return false;
    }
}
