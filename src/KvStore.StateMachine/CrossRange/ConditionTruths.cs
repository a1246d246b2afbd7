using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Transactions;

namespace KvStore.StateMachine.CrossRange;

/// <summary>
/// What is known about the conditions of a transaction after some of its shares have been evaluated. It has one byte
/// per condition, in the order of <see cref="KeyUse.AllOf"/>, and is passed from each part to the next.
/// </summary>
internal static class ConditionTruths
{
    /// <summary>No share has refuted the condition.</summary>
    private const byte Unrefuted = 0;

    /// <summary>The condition does not hold, whatever the other shares contain.</summary>
    private const byte Refuted = 1;

    /// <summary>The states of a condition that asks for any key in an interval, which one share can satisfy.</summary>
    private const byte NotFoundYet = 2, Found = 3;

    public static byte[] Initial(Transaction transaction) => new byte[Count(transaction)];

    /// <summary>Adds what one share knows.</summary>
    public static void Evaluate(Transaction share, CompareEvaluation compares, Span<byte> truths) =>
        Visit(share, compares, ref truths);

    /// <summary>The branches that run if the remaining shares change nothing.</summary>
    public static TransactionPath PathOf(Transaction transaction, ReadOnlySpan<byte> truths) =>
        Choose(transaction, ref truths);

    private static int Count(Transaction transaction) =>
        transaction.Compares.Count + Nested(transaction.Success.Concat(transaction.Failure)).Sum(Count);

    private static IEnumerable<Transaction> Nested(IEnumerable<TransactionOperation> operations) =>
        operations.Select(operation => operation.Transaction).Where(nested => nested is not null);

    /// <param name="share">The share, or a transaction nested in it.</param>
    /// <param name="compares">Null in a branch that is known not to run.</param>
    /// <param name="truths">Is advanced past the conditions of this transaction and those nested in it.</param>
    private static void Visit(Transaction share, CompareEvaluation? compares, ref Span<byte> truths)
    {
        var own = truths[..share.Compares.Count];
        truths = truths[own.Length..];
        var isRefuted = own.Contains(Refuted);
        for (var i = 0; i < own.Length && compares is not null && !isRefuted; i++)
        {
            var compare = share.Compares[i];
            if (compare.TargetCase == Compare.TargetOneofCase.None || own[i] == Found) continue;
            var holds = compares.AllHold([compare]);
            own[i] = compare is { HasEnd: true, Exists: true }
                ? holds ? Found : NotFoundYet
                : holds ? Unrefuted : Refuted;
            isRefuted = own[i] == Refuted;
        }
        foreach (var nested in Nested(share.Success)) Visit(nested, isRefuted ? null : compares, ref truths);
        foreach (var nested in Nested(share.Failure)) Visit(nested, compares, ref truths);
    }

    private static TransactionPath Choose(Transaction transaction, ref ReadOnlySpan<byte> truths)
    {
        var succeeded = !truths[..transaction.Compares.Count].ContainsAny(Refuted, NotFoundYet);
        truths = truths[transaction.Compares.Count..];
        List<TransactionPath> success = [], failure = [];
        foreach (var nested in Nested(transaction.Success)) success.Add(Choose(nested, ref truths));
        foreach (var nested in Nested(transaction.Failure)) failure.Add(Choose(nested, ref truths));
        return new TransactionPath(succeeded, succeeded ? success : failure);
    }
}
