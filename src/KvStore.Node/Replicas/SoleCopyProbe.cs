using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.Node.Replicas;

/// <summary>
/// Runs on the only voter of a group, where one fault loses a record, and reads the values that an operation needs
/// before it is proposed. Apply would stop the replica at a corrupt value. No thread waits while a value is read from
/// the disk, so the calls are safe on every worker. They return the refusal of the operation, or null.
/// </summary>
internal static class SoleCopyProbe
{
    /// <summary>A write waits for at most so many values of one interval.</summary>
    private const int IntervalKeysMax = 1000;

    /// <summary>With more voters, apply fetches a corrupt record from another replica.</summary>
    public static bool IsNeeded(GroupReplica replica, NodeOptions options) =>
        options.ProbesValues && replica.View.Configuration.Voters.Count == 1;

    public static async ValueTask<NodeError?> CheckAsync(GroupReplica replica, ValidatedCommands commands)
    {
        if (replica.Machine is not { } machine || (commands.HasOnlyBlindWrites && machine.Indexes.IsEmpty)) return null;
        if (machine.Owned.Find(commands.Route.Range) is not { } owned) return null;

        var indexes = machine.Indexes.Of(owned.Descriptor.Keyspace);
        if (commands.HasOnlyBlindWrites && indexes.Length == 0) return null;

        var reads = ValueRead.Of(commands, indexes);
        foreach (var range in ValueRead.RangesOf(commands, owned, machine.Owned))
            if (await CheckAsync(replica, range, reads) is { } refusal) return refusal;
        return null;
    }

    public static async ValueTask<NodeError?> CheckAsync(GroupReplica replica, PreparePart part)
    {
        if (replica.Machine is not { } machine || part.Kind is PartKind.Snapshot or PartKind.Reservation) return null;

        foreach (var share in part.Shares)
        {
            if (machine.Owned.Find(new(share.Route.RangeId)) is not { } owned) continue;

            var reads = ValueRead.Of(part, share, machine.Indexes.Of(owned.Descriptor.Keyspace));
            if (await CheckAsync(replica, owned, reads) is { } refusal) return refusal;
        }

        return null;
    }

    /// <summary>Reads the current values of all keys of the range.</summary>
    public static ValueTask<NodeError?> CheckAllAsync(GroupReplica replica, OwnedRange owned) =>
        JudgeAsync(replica, ReadIntervalAsync(owned, owned.Descriptor.Keys, default, int.MaxValue));

    /// <summary>Passes the result of an unfinished check to the callback, on whichever thread finishes it.</summary>
    public static async Task ReportAsync(ValueTask<NodeError?> check, Action<NodeError?> completed)
    {
        NodeError? refusal;
        try
        {
            refusal = await check;
        }
        catch (Exception failure)
        {
            refusal = NodeError.Unexpected(failure, outcomeUnknown: false);
        }

        completed(refusal);
    }

    private static async ValueTask<NodeError?> CheckAsync(GroupReplica replica, OwnedRange owned, List<ValueRead> reads)
    {
        foreach (var read in reads)
        {
            var limit = read.Get is { Limit: > 0 and < IntervalKeysMax } get ? (int)get.Limit : IntervalKeysMax;
            var reading = read.Keys.End is null
                ? ReadKeyAsync(owned, read.Keys.Key.Memory, read.At)
                : ReadIntervalAsync(owned, read.Keys.Bounds.Within(owned.Descriptor.Keys), read, limit);
            if (await JudgeAsync(replica, reading) is { } refusal) return refusal;
        }

        return null;
    }

    /// <summary>Refuses only for corruption. Apply decides about a compacted revision or a replaced range.</summary>
    private static async ValueTask<NodeError?> JudgeAsync(GroupReplica replica, ValueTask reading)
    {
        try
        {
            await reading;
            return null;
        }
        catch (Exception failure) when (ReadFailures.Translate(replica, failure) is { } error)
        {
            return failure is RecordCorruptException ? error : null;
        }
    }

    private static async ValueTask ReadKeyAsync(OwnedRange owned, ReadOnlyMemory<byte> key, Revision? at)
    {
        if (owned.Descriptor.Contains(key.Span)) await owned.Store.GetAsync(key, at);
    }

    private static async ValueTask ReadIntervalAsync(OwnedRange owned, KeyBounds keys, ValueRead read, int limit)
    {
        if (keys.IsEmpty) return;

        var order = read.Get is { Descending: true } ? ScanOrder.Descending : ScanOrder.Ascending;
        using var snapshot = owned.Store.Snapshot();
        foreach (var found in snapshot.Scan(keys.Start, keys.End, order, ScanContent.KeysOnly).Take(limit))
            if (read.Includes(found.Key.Span)) await owned.Store.GetAsync(found.Key, read.At);
    }
}
