using KvStore.StateMachine.Commands;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Transactions;

/// <summary>
/// Determines whether a transaction accesses keys outside its range, and whether it may do so without
/// <c>across_ranges</c>.
/// </summary>
internal static class CrossRangeAccessCheck
{
    /// <summary>Whether all keys of the transaction lie in the range.</summary>
    public static bool LiesIn(Transaction transaction, RangeDescriptor range) =>
        AccessedKeys.AllOf(transaction).TrueForAll(
        use => range.Contains(use.Key.Span) && (use.End is null || KeyBounds.Reaches(range.End.Span, use.End.Span)));

    /// <summary>
    /// Whether a boundary of the range separates keys that a transaction without <c>across_ranges</c> may combine.
    /// </summary>
    public static bool CanCrossImplicitly(RangeDescriptor range) => range.Colocation == Colocation.Anywhere
        ? !range.Start.IsEmpty || !range.End.IsEmpty
        : IsInsidePrefix(range.Start.Span) || IsInsidePrefix(range.End.Span);

    /// <summary>
    /// Whether a transaction without <c>across_ranges</c> is valid, begins in this range and extends beyond it.
    /// </summary>
    /// <exception cref="TransactionRefusedException">The transaction leaves the range and breaks a rule.</exception>
    public static bool CrossesImplicitly(Transaction transaction, RangeDescriptor range) =>
        !transaction.AcrossRanges && !LiesIn(transaction, range)
        && range.Contains(TransactionRules.Check(transaction, range.Colocation, CommandLimits.Highest).Span);

    private static bool IsInsidePrefix(ReadOnlySpan<byte> bound) =>
        !bound.IsEmpty && bound[..^1].Contains(ShardingRule.Separator);
}
