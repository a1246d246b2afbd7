using KvStore.Raft;
using KvStore.Shared.Wire;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Apply;

/// <summary>
/// Identifies entries that may take seconds to apply. These are transactions over key intervals (which may examine and
/// delete a million keys), the end of a hand-off or keyspace (which may drop or rewrite a range), and migration steps.
/// </summary>
internal static class SlowEntryClassifier
{
    private const uint TransactionTag = (10 << 3) | WireReader.LengthDelimited;

    /// <summary>
    /// The tags of the comparisons, the two branches and their operations in <c>kvstore.statemachine.Transaction</c>
    /// and <c>TransactionOperation</c>.
    /// </summary>
    private const uint ComparesTag = (2 << 3) | WireReader.LengthDelimited,
        SuccessTag = (3 << 3) | WireReader.LengthDelimited, FailureTag = (4 << 3) | WireReader.LengthDelimited;
    private const uint GetTag = (1 << 3) | WireReader.LengthDelimited,
        DeleteTag = (3 << 3) | WireReader.LengthDelimited, NestedTag = (4 << 3) | WireReader.LengthDelimited;

    /// <summary>Comparisons, gets and deletes all use this tag for the end of an interval.</summary>
    private const uint EndTag = (2 << 3) | WireReader.LengthDelimited;

    /// <summary>
    /// The maximum depth to parse. It exceeds the nesting limit of transactions, so a deeper transaction is rejected
    /// before it examines any key.
    /// </summary>
    private const int DepthMax = 64;

    public static bool Is(Entry entry)
    {
        if (entry.Kind != EntryKind.Normal) return false;
        var payload = EntryPayloadView.Read(entry.Payload.Span);
        foreach (var command in payload.GroupCommands)
            if (IsLongStep(command) || FinishesHandOff(command) || DropsRanges(command) || Migrates(command))
                return true;
        foreach (var batch in payload.RangeCommands)
        {
            foreach (var command in RangeCommandsView.CommandBytesOf(batch))
                if (Find(command, TransactionTag, out var transaction) && HasInterval(transaction, 0)) return true;
        }
        return false;
    }

    /// <summary>
    /// Whether the coordinator has marked this step of a cross-range transaction as using key intervals.
    /// </summary>
    private static bool IsLongStep(ReadOnlySpan<byte> command) =>
        HasFlag(command, GroupCommand.PreparePartFieldNumber, PreparePart.IsLongFieldNumber)
        || HasFlag(command, GroupCommand.RerunPartFieldNumber, RerunPart.IsLongFieldNumber)
        || HasFlag(command, GroupCommand.DecideTransactionFieldNumber, DecideTransaction.IsLongFieldNumber)
        || HasFlag(command, GroupCommand.FinishPartFieldNumber, FinishPart.IsLongFieldNumber);

    private static bool FinishesHandOff(ReadOnlySpan<byte> command) =>
        Find(command, GroupCommand.HandOffStepFieldNumber << 3 | WireReader.LengthDelimited, out var step)
        && Find(step, HandOffStep.FinishFieldNumber << 3 | WireReader.LengthDelimited, out _);

    private static bool DropsRanges(ReadOnlySpan<byte> command) =>
        Find(command, GroupCommand.DropRangesFieldNumber << 3 | WireReader.LengthDelimited, out _);

    private static bool Migrates(ReadOnlySpan<byte> command) =>
        Find(command, GroupCommand.MigrateFieldNumber << 3 | WireReader.LengthDelimited, out _);

    private static bool HasFlag(ReadOnlySpan<byte> command, uint stepField, uint flagField)
    {
        if (!Find(command, stepField << 3 | WireReader.LengthDelimited, out var step)) return false;
        var reader = new WireReader(step);
        while (reader.TryReadTag(out var tag))
        {
            if (tag == (flagField << 3 | WireReader.Varint)) return reader.ReadVarint() != 0;
            reader.Skip(tag);
        }
        return false;
    }

    private static bool HasInterval(ReadOnlySpan<byte> transaction, int depth)
    {
        if (depth == DepthMax) return false;
        var reader = new WireReader(transaction);
        while (reader.TryReadTag(out var tag))
        {
            if (tag is not (ComparesTag or SuccessTag or FailureTag)) reader.Skip(tag);
            else if (tag == ComparesTag
                ? Find(reader.ReadBytes(), EndTag, out _) : LooksAtInterval(reader.ReadBytes(), depth))
                return true;
        }
        return false;
    }

    private static bool LooksAtInterval(ReadOnlySpan<byte> operation, int depth) =>
        (Find(operation, GetTag, out var get) && Find(get, EndTag, out _))
        || (Find(operation, DeleteTag, out var delete) && Find(delete, EndTag, out _))
        || (Find(operation, NestedTag, out var nested) && HasInterval(nested, depth + 1));

    /// <summary>Finds the first occurrence of a field.</summary>
    private static bool Find(ReadOnlySpan<byte> message, uint field, out ReadOnlySpan<byte> value)
    {
        var parts = new RepeatedFieldEnumerator(message, field);
        var found = parts.MoveNext();
        value = parts.Current;
        return found;
    }
}
