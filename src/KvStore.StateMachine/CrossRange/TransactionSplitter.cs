using Google.Protobuf;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;
using KvStore.StateMachine.Transactions;
using KeyBounds = KvStore.Storage.Engine.KeyBounds;

namespace KvStore.StateMachine.CrossRange;

/// <summary>
/// Extracts the piece of a transaction that lies in one range, which is called a share. A share has the same structure
/// as the whole transaction: conditions and operations outside the range become empty placeholders, and intervals are
/// clipped. An operation therefore has the same position in every share, in the results and in error messages.
/// </summary>
internal sealed class TransactionSplitter(RangeDescriptor range)
{
    private static readonly Compare NoCompare = new();
    private static readonly TransactionOperation NoOperation = new();

    private readonly ByteString _start = UnsafeByteOperations.UnsafeWrap(range.Start);
    private readonly ByteString _end = UnsafeByteOperations.UnsafeWrap(range.End);

    /// <summary>Whether filtered and sorted gets are allowed, because the transaction lies in this range.</summary>
    public bool AllowsQueries { get; init; }

    /// <exception cref="TransactionRefusedException">An `unchanged_since` interval extends beyond the
    /// range.</exception>
    public Transaction Cut(Transaction transaction) => new()
    {
        Compares = { transaction.Compares.Select(Cut) },
        Success = { transaction.Success.Select(Cut) },
        Failure = { transaction.Failure.Select(Cut) },
        IndexRepair = transaction.IndexRepair,
    };

    private Compare Cut(Compare compare)
    {
        var use = AccessedKeys.Of(compare);
        if (Clip(use) is not { } clipped) return NoCompare;
        if (clipped == use) return compare;
        if (compare.HasUnchangedSince && range.Epoch == 1)
            throw TransactionRefusedException.Invalid(new(RefusalCode.UnchangedSinceAcrossRanges, compare.Key.Span));
        var copy = compare.Clone();
        (copy.Key, copy.End) = (clipped.Key, clipped.End);
        // Reset the revision of an `unchanged_since` condition to 0. A split may have divided the interval since it was
        // read, so it is unknown which range the revision belongs to. The condition is then true only if the keys were
        // never written. Otherwise it fails, and the caller reads the keys again.
        if (compare.HasUnchangedSince) copy.UnchangedSince = 0;
        return copy;
    }

    private TransactionOperation Cut(TransactionOperation operation)
    {
        if (AccessedKeys.Of(operation) is not { } use) return new() { Transaction = Cut(operation.Transaction) };
        if (operation.Get is { } selected && FilteredGet.Is(selected) && !AllowsQueries)
            throw TransactionRefusedException.Invalid(new(RefusalCode.QueryAcrossRanges));
        if (operation.Put?.Update?.NumberedPut is { } numbered && Clip(AccessedKeys.Of(numbered)) is not null)
            return operation;
        if (Clip(use) is not { } clipped) return NoOperation;
        if (clipped == use) return operation;
        var copy = operation.Clone();
        if (copy.Get is { } get) (get.Key, get.End) = (clipped.Key, clipped.End);
        else (copy.Delete.Key, copy.Delete.End) = (clipped.Key, clipped.End);
        return copy;
    }

    /// <summary>Clips a key or interval to the range. Returns null if it lies entirely outside the range.</summary>
    private AccessedKeys? Clip(AccessedKeys use)
    {
        if (use.End is not { } end) return range.Contains(use.Key.Span) ? use : null;
        var start = use.Key.Span.SequenceCompareTo(_start.Span) >= 0 ? use.Key : _start;
        if (!KeyBounds.Reaches(_end.Span, end.Span)) end = _end;
        return KeyBounds.IsBefore(start.Span, end.Span) ? use with { Key = start, End = end } : null;
    }
}
