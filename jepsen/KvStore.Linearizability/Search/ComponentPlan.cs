namespace KvStore.Linearizability.Search;

/// <summary>
/// The operations of one component, numbered for the search. Completed operations have the numbers 0 to
/// <see cref="CompletedCount"/> − 1, in call order. Operations of unknown outcome follow, also in call order. Failed
/// operations and reads of unknown outcome are excluded.
/// </summary>
internal sealed class ComponentPlan
{
    /// <summary>
    /// The size limit of a component. <see cref="VisitedSet"/> addresses its bit sets with 16-bit word indexes, and
    /// each word covers 64 operations.
    /// </summary>
    public const int OperationsMax = 2_000_000;

    private ComponentPlan(Operation[] operations, int completedCount)
    {
        Operations = operations;
        CompletedCount = completedCount;
        ByReturn = new int[completedCount];
        ReturnRank = new int[completedCount];
        var returns = new long[completedCount];
        for (var i = 0; i < completedCount; i++) (ByReturn[i], returns[i]) = (i, ReturnOf(i));
        Array.Sort(returns, ByReturn);
        for (var rank = 0; rank < completedCount; rank++) ReturnRank[ByReturn[rank]] = rank;
    }

    /// <summary>The operations, indexed by their number.</summary>
    public Operation[] Operations { get; }

    public int CompletedCount { get; }

    /// <summary>The numbers of the completed operations, sorted by return time.</summary>
    public int[] ByReturn { get; }

    /// <summary>The position of each completed operation in <see cref="ByReturn"/>.</summary>
    public int[] ReturnRank { get; }

    public static ComponentPlan Of(IReadOnlyList<Operation> operations, ReadOnlySpan<int> members)
    {
        var (completed, unknown) = (new List<Operation>(members.Length), new List<Operation>());
        foreach (var member in members)
        {
            var operation = operations[member];
            (operation.Outcome is Outcome.Completed ? completed : unknown).Add(operation);
        }
        return new ComponentPlan([.. Sorted(completed), .. Sorted(unknown)], completed.Count);
    }

    public long ReturnOf(int completed) => Operations[completed].Return!.Value;

    /// <summary>Sorts by call time. The sort is stable, so the search and its report are deterministic.</summary>
    private static IEnumerable<Operation> Sorted(List<Operation> operations)
    {
        for (var i = 1; i < operations.Count; i++)
        {
            if (operations[i].Call < operations[i - 1].Call) return operations.OrderBy(o => o.Call);
        }
        return operations;
    }
}
