using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;
using KvStore.StateMachine.Transactions;

namespace KvStore.StateMachine.CrossRange;

/// <summary>A transaction that has been divided into one part per group. Immutable.</summary>
internal sealed class TransactionPlan
{
    private TransactionPlan(Transaction transaction, RangeDescriptor firstRange,
        IReadOnlyList<ParticipantPlan> parts) =>
        (Transaction, FirstRange, Parts) = (transaction, firstRange, parts);

    public Transaction Transaction { get; }

    /// <summary>The range of the first key that the transaction names. Its group is the coordinator.</summary>
    public RangeDescriptor FirstRange { get; }

    /// <summary>The parts in order of group id. Preparing them in this order prevents deadlocks.</summary>
    public IReadOnlyList<ParticipantPlan> Parts { get; }

    /// <param name="transaction">A transaction that has passed <see cref="TransactionRules"/>.</param>
    /// <param name="keyspace">The transaction's keyspace.</param>
    /// <param name="ranges">The available ranges, in any order. Ranges of other keyspaces are ignored.</param>
    /// <exception cref="TransactionRefusedException">
    /// A key lies in none of the ranges, or an `unchanged_since` interval lies in several.
    /// </exception>
    public static TransactionPlan Cut(Transaction transaction, KeyspaceId keyspace, IEnumerable<RangeDescriptor> ranges)
    {
        var sorted = ranges.Where(range => range.Keyspace == keyspace).ToList();
        sorted.Sort(static (a, b) => a.Start.Span.SequenceCompareTo(b.Start.Span));
        var isTouched = new bool[sorted.Count];
        var uses = AccessedKeys.AllOf(transaction);
        foreach (var use in uses)
        {
            var i = IndexOf(sorted, use.Key.Span);
            isTouched[i] = true;
            while (use.End is { } end && !sorted[i].End.IsEmpty
                && (end.IsEmpty || end.Span.SequenceCompareTo(sorted[i].End.Span) > 0))
            {
                i = IndexOf(sorted, sorted[i].End.Span);
                isTouched[i] = true;
            }
        }
        var parts = sorted.Where((_, i) => isTouched[i]).GroupBy(range => range.Group).OrderBy(group => group.Key)
            .Select(group => new ParticipantPlan(transaction, [.. group]));
        return new TransactionPlan(transaction, sorted[IndexOf(sorted, uses[0].Key.Span)], [.. parts]);
    }

    /// <summary>
    /// Divides the key intervals that a snapshot or a reservation must lock among the groups. Each interval is passed
    /// as a get, of which only the key and the end are used.
    /// </summary>
    /// <exception cref="TransactionRefusedException">There is no interval, or one is invalid.</exception>
    public static TransactionPlan ForIntervals(IEnumerable<TransactionGet> intervals, KeyspaceId keyspace,
        IEnumerable<RangeDescriptor> ranges, CommandLimits? limits = null)
    {
        var reads = new Transaction { Success = { intervals.Select(get => new TransactionOperation { Get = get }) } };
        TransactionRules.Check(reads, colocation: null, limits);
        return Cut(reads, keyspace, ranges);
    }

    private static int IndexOf(List<RangeDescriptor> sorted, ReadOnlySpan<byte> key)
    {
        int low = 0, high = sorted.Count;
        while (low < high)
        {
            var middle = (low + high) >>> 1;
            if (sorted[middle].Start.Span.SequenceCompareTo(key) <= 0) low = middle + 1;
            else high = middle;
        }
        return low > 0 && sorted[low - 1].Contains(key)
            ? low - 1
            : throw new TransactionRefusedException(CommandStatus.NotColocated, new(RefusalCode.KeyInOtherGroup, key));
    }
}
