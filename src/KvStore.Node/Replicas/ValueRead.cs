using Google.Protobuf;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;
using CompareTarget = KvStore.StateMachine.Protos.Commands.Compare.TargetOneofCase;
using SortTarget = KvStore.StateMachine.Protos.Commands.SortTarget;

namespace KvStore.Node.Replicas;

/// <summary>Keys whose values apply may read when it executes a command.</summary>
/// <param name="Keys">The keys.</param>
/// <param name="Get">The get that selects among the keys, or null if the newest values of all of them are read.</param>
internal readonly record struct ValueRead(AccessedKeys Keys, TransactionGet? Get = null)
{
    /// <summary>The revision of the values, or null for the newest ones.</summary>
    public Revision? At => Get is { Revision: > 0 } ? new Revision(Get.Revision) : null;

    /// <summary>The index whose entries apply derives from the values, or null if the command needs them.</summary>
    public IndexSchema? Index { get; init; }

    /// <summary>The value that a write stores. It is empty for a deletion, and null if only apply knows it.</summary>
    public ByteString? NewValue { get; init; }

    /// <summary>Whether apply reads one of the <see cref="Keys"/>. A per-tenant index covers only some.</summary>
    public bool Includes(ReadOnlySpan<byte> key) => Index?.Covers(key) != false;

    /// <summary>Returns the ranges of a group in which commands that are routed to one of them may read.</summary>
    public static IEnumerable<OwnedRange> RangesOf(in ValidatedCommands commands, OwnedRange routed, OwnedRanges all) =>
        !commands.AcrossRanges ? [routed]
        : all.All.Where(each => each.Descriptor.Keyspace == routed.Descriptor.Keyspace);

    /// <summary>Lists the reads of commands in a keyspace with these indexes.</summary>
    public static List<ValueRead> Of(in ValidatedCommands commands, IndexSchema[] indexes)
    {
        List<ValueRead> reads = [];
        foreach (var command in RangeCommandsView.Read(commands.Bytes.Span).Commands)
        {
            switch (command.Kind)
            {
                case CommandKind.Transaction:
                    var transaction = commands.Count == 1
                        ? commands.ReadTransaction() : Transaction.Parser.ParseFrom(command.Transaction);
                    Collect(transaction, indexes, reads);
                    break;
                case CommandKind.Load:
                    foreach (var put in command.Puts) CollectIndexed(CommandView.ReadPut(put), indexes, reads);
                    break;
                case CommandKind.Put or CommandKind.Delete:
                    CollectIndexed(command, indexes, reads);
                    break;
                default:
                    reads.Add(OfWrite(command));
                    break;
            }
        }

        return reads;
    }

    /// <summary>Lists the reads of one share of a part, and the part's index entries, in whichever range.</summary>
    public static List<ValueRead> Of(PreparePart part, PartShare share, IndexSchema[] indexes)
    {
        List<ValueRead> reads = [];
        Collect(Transaction.Parser.ParseFrom(share.Transaction), indexes, reads);
        foreach (var entry in part.IndexChanges?.Entries ?? []) reads.Add(new(new AccessedKeys(entry.Key, null)));
        return reads;
    }

    private static ValueRead OfWrite(in CommandView command) =>
        new(new AccessedKeys(ByteString.CopyFrom(command.Key), null, Writes: true))
        {
            NewValue = ByteString.CopyFrom(command.Value),
        };

    /// <summary>Neither a kept value nor a number adds an entry, so both count as the empty value.</summary>
    private static ByteString? NewValueOf(TransactionOperation operation) =>
        operation.Put is { } put ? (put.Update is null ? put.Value : null) : ByteString.Empty;

    /// <summary>Adds the reads of all branches of a transaction.</summary>
    private static void Collect(Transaction transaction, IndexSchema[] indexes, List<ValueRead> reads)
    {
        foreach (var compare in transaction.Compares)
            if (compare.TargetCase is CompareTarget.Value or CompareTarget.Integer)
                reads.Add(new ValueRead(AccessedKeys.Of(compare)));

        foreach (var operation in transaction.Success.Concat(transaction.Failure))
        {
            if (operation.Transaction is { } nested) Collect(nested, indexes, reads);
            if (AccessedKeys.Of(operation) is not { } keys) continue;

            // A step of an index build gets only keys, but apply derives the entries from their values.
            var read = new ValueRead(keys, operation.Get) { NewValue = NewValueOf(operation) };
            if (ReturnsOrUsesValues(operation)) reads.Add(read);
            else if (transaction.IndexRepair is { IndexId: var built })
                reads.Add(read with { Index = Array.Find(indexes, index => index.Id.Value == built) });
            else if (keys.Writes) CollectIndexed(read, indexes, reads);
        }
    }

    private static bool ReturnsOrUsesValues(TransactionOperation operation) =>
        operation is { Get: { KeysOnly: false, CountOnly: false } or { SortBy: SortTarget.Value } }
            or { Put: { ReturnPrevious: true } or { KeepValue: true } or { HasIncrement: true } }
            or { Put.Update: not null } or { Delete.ReturnPrevious: true };

    /// <summary>A write of an indexed record reads the old value to find its index entries.</summary>
    private static void CollectIndexed(ValueRead write, IndexSchema[] indexes, List<ValueRead> reads)
    {
        if (write.Keys.End is null)
        {
            if (FindCovering(indexes, write.Keys.Key.Span) is { } covering) reads.Add(write with { Index = covering });
            return;
        }

        foreach (var index in indexes.Where(index => index.Records.Overlaps(write.Keys.Bounds)))
        {
            var records = write.Keys.Bounds.Within(index.Records);
            var (start, end) = (ByteString.CopyFrom(records.Start.Span), ByteString.CopyFrom(records.End.Span));
            reads.Add(write with { Keys = new AccessedKeys(start, end, Writes: true), Index = index });
        }
    }

    private static void CollectIndexed(in CommandView write, IndexSchema[] indexes, List<ValueRead> reads)
    {
        if (FindCovering(indexes, write.Key) is { } covering) reads.Add(OfWrite(write) with { Index = covering });
    }

    private static IndexSchema? FindCovering(IndexSchema[] indexes, ReadOnlySpan<byte> key)
    {
        foreach (var index in indexes)
            if (index.Covers(key)) return index;
        return null;
    }
}
