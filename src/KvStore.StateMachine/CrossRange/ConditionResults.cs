using Google.Protobuf;
using Google.Protobuf.Collections;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Transactions;

namespace KvStore.StateMachine.CrossRange;

/// <summary>
/// Tracks the results of a transaction's conditions while its shares are evaluated one after the other. A share is the
/// piece of the transaction that lies in one range. The state has one byte per condition, in the order of
/// <see cref="AccessedKeys.AllOf"/>, and is passed from each participating group to the next. The counters that
/// <see cref="NumberedPuts.ReadCounters"/> has returned so far follow these bytes.
/// </summary>
internal static class ConditionResults
{
    /// <summary>The condition is true in all ranges that have been evaluated so far.</summary>
    private const byte Unrefuted = 0;

    /// <summary>The condition is false, regardless of what the remaining ranges contain.</summary>
    private const byte Refuted = 1;

    /// <summary>
    /// The states of a condition that tests whether any key exists in an interval. A key in any one range satisfies it.
    /// </summary>
    private const byte NotFoundYet = 2, Found = 3;

    /// <summary>
    /// From cluster version 6 on, this number plus an <see cref="IntegerFlaw"/> replaces <see cref="Refuted"/> if the
    /// value is not an integer.
    /// </summary>
    private const byte NonInteger = 4;

    public static byte[] Initial(Transaction transaction) => new byte[Count(transaction)];

    /// <summary>Evaluates the transaction's conditions in one range and updates their states.</summary>
    public static void Evaluate(Transaction share, CompareEvaluation compares, Span<byte> truths) =>
        Visit(share, compares, ref truths);

    /// <summary>
    /// Returns the branches that the conditions select so far. A range that has not been evaluated yet may still change
    /// them.
    /// </summary>
    public static TransactionPath PathOf(Transaction transaction, ReadOnlySpan<byte> truths)
    {
        var path = Choose(transaction, ref truths);
        return truths.IsEmpty ? path : path with { Counters = ByteString.CopyFrom(truths) };
    }

    /// <summary>
    /// Combines the states of parts that have each started from <see cref="Initial"/>. The states of a condition are
    /// numbered so that the greatest one is the result for all of its ranges.
    /// </summary>
    public static ByteString Merge(Transaction transaction, IEnumerable<ByteString> parts)
    {
        var merged = Initial(transaction);
        var count = merged.Length;
        foreach (var part in parts)
        {
            for (var i = 0; i < count; i++) merged[i] = Math.Max(merged[i], part[i]);
            if (part.Length > count) merged = [.. merged, .. part.Span[count..]];
        }
        return UnsafeByteOperations.UnsafeWrap(merged);
    }

    private static int Count(Transaction transaction) =>
        transaction.Compares.Count + Nested(transaction.Success).Sum(Count) + Nested(transaction.Failure).Sum(Count);

    /// <summary>Every step of a commit calls this, so it allocates nothing for a branch without nesting.</summary>
    private static Transaction[] Nested(RepeatedField<TransactionOperation> operations)
    {
        List<Transaction>? found = null;
        for (var i = 0; i < operations.Count; i++)
            if (operations[i].Transaction is { } nested) (found ??= []).Add(nested);
        return found?.ToArray() ?? [];
    }

    /// <param name="share">The share, or a transaction nested in it.</param>
    /// <param name="compares">The evaluator, or null in a branch that is known not to run.</param>
    /// <param name="truths">The states of the conditions. The span is advanced past the conditions of this transaction
    /// and of its nested transactions.</param>
    private static void Visit(Transaction share, CompareEvaluation? compares, ref Span<byte> truths)
    {
        var own = truths[..share.Compares.Count];
        truths = truths[own.Length..];
        var isRefuted = own.Contains(Refuted) || IndexOfNonInteger(own) >= 0;
        for (var i = 0; i < own.Length && compares is not null && !isRefuted; i++)
        {
            var compare = share.Compares[i];
            if (compare.TargetCase == Compare.TargetOneofCase.None || own[i] == Found) continue;
            var holds = compares.AllHold([compare]);
            own[i] = compare is { HasEnd: true, Exists: true }
                ? holds ? Found : NotFoundYet
                : holds ? Unrefuted : compares.NonInteger is { } cause ? (byte)(NonInteger + (int)cause.Flaw) : Refuted;
            isRefuted = own[i] is Refuted or >= NonInteger;
        }
        foreach (var nested in Nested(share.Success)) Visit(nested, isRefuted ? null : compares, ref truths);
        foreach (var nested in Nested(share.Failure)) Visit(nested, compares, ref truths);
    }

    private static TransactionPath Choose(Transaction transaction, ref ReadOnlySpan<byte> truths)
    {
        var own = truths[..transaction.Compares.Count];
        truths = truths[own.Length..];
        var succeeded = !own.ContainsAnyExcept(Unrefuted, Found);
        List<TransactionPath> success = [], failure = [];
        foreach (var nested in Nested(transaction.Success)) success.Add(Choose(nested, ref truths));
        foreach (var nested in Nested(transaction.Failure)) failure.Add(Choose(nested, ref truths));
        return new TransactionPath(succeeded, succeeded ? success : failure)
        {
            NonInteger = IndexOfNonInteger(own) is >= 0 and var index && !own[..index].Contains(Refuted)
                ? new() { Compare = (uint)index, Flaw = (IntegerFlaw)(own[index] - NonInteger) } : null,
        };
    }

    private static int IndexOfNonInteger(ReadOnlySpan<byte> own) => own.IndexOfAnyInRange(NonInteger, byte.MaxValue);
}
