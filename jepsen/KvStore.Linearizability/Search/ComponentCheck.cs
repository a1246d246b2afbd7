using System.Runtime.InteropServices;

namespace KvStore.Linearizability.Search;

/// <summary>
/// Checks one component. The search structures are built on first use, so a history with many keys needs memory only
/// for the components that are being searched.
/// </summary>
internal sealed class ComponentCheck(History history, Component component, MemoryBudget budget)
{
    /// <summary>
    /// The number of steps between checks for limits and cancellation while a violation is explained.
    /// </summary>
    private const long ExplainingSliceSteps = 200_000;

    private readonly MemoryAccount _memory = new(budget);
    private ComponentPlan? _plan;
    private ComponentSearch? _search;

    public IReadOnlyList<string> Keys => component.Keys;

    public int OperationCount => component.Members.Count;

    public long Steps { get; private set; }

    /// <summary>The number of times that the search has been run for a slice of steps.</summary>
    public int Slices { get; private set; }

    public long MemoryHeld => _memory.Held;

    /// <summary>Whether the search was abandoned, which leaves the component undecided.</summary>
    public bool IsGivenUp { get; private set; }

    /// <exception cref="MemoryBudgetException">The memory budget is exhausted. The call can be retried after memory has
    /// been released.</exception>
    public SearchStatus Run(long steps)
    {
        _plan ??= ComponentPlan.Of(history.Operations, CollectionsMarshal.AsSpan(component.Members));
        _search ??= Start(_plan.CompletedCount);
        try
        {
            return _search.Run(steps);
        }
        finally
        {
            Steps = _search.Steps;
            Slices++;
        }
    }

    /// <summary>Abandons the search and releases its memory. The component remains undecided.</summary>
    public void GiveUp()
    {
        IsGivenUp = true;
        _plan = null;
        Close();
    }

    /// <summary>Discards the search state and returns its memory to the budget.</summary>
    public void Close()
    {
        _search = null;
        _memory.Close();
    }

    /// <summary>
    /// Builds the evidence after the search has found no valid order: the operations that can be linearized, and the
    /// first operation that cannot. It repeats the search up to that operation, as far as the limits allow.
    /// </summary>
    public Violation Explain(CheckLimits limits)
    {
        var plan = _plan!;
        var failed = _search!;
        Invariant.That(failed.Furthest < plan.CompletedCount);
        string[] states = [.. failed.FurthestStates.Select(failed.Model.Describe)];
        var (furthest, cut) = (failed.Furthest, default(UndecidedReason?));
        Close();
        if (failed.Model is RegisterModel { IsList: true })
        {
            (furthest, cut) = FurthestOfList(furthest, limits);
            states = [];
        }
        var prefix = default(ComponentSearch);
        if (cut is null) (prefix, cut) = Reach(furthest, limits);
        Invariant.That(prefix is not null || cut is not null);
        PlacedOperation[] placed = prefix is null
            ? [] : [.. prefix.Placed().Select(
                p => new PlacedOperation(plan.Operations[p.Operation], prefix.Model.Describe(p.State)))];
        if (states.Length == 0 && prefix is not null) states = [prefix.Model.Describe(prefix.State)];
        Close();
        var operation = plan.Operations[plan.ByReturn[furthest]];
        var neighbours =
            plan.Operations.Where(
                o => o != operation && o.Call <= operation.Return
                    && (o.Outcome is Outcome.Unknown || o.Return >= operation.Call));
        return new Violation(component.Keys, operation, placed, states, [.. neighbours]) { CutShort = cut };
    }

    /// <summary>
    /// Finds the first operation that cannot be linearized on a key that has only appends and reads. The normal search
    /// is pruned using the longest read, but that read may itself be the invalid one. This method therefore runs a
    /// binary search over prefixes of the history, and prunes each prefix using only the reads within it.
    /// </summary>
    private (int Furthest, UndecidedReason? Cut) FurthestOfList(int reached, CheckLimits limits)
    {
        var (low, high) = (reached, _plan!.CompletedCount);
        while (high - low > 1)
        {
            var middle = low + ((high - low) / 2);
            var (found, cut) = Reach(middle, limits);
            Close();
            if (cut is not null) return (low, cut);
            if (found is null) high = middle;
            else low = middle;
        }
        return (low, null);
    }

    /// <summary>
    /// Sorts the operations by return time, and searches for a valid order of the first <paramref name="goal"/> of
    /// them. The returned search is null if no such order exists or a limit was reached.
    /// </summary>
    private (ComponentSearch? Found, UndecidedReason? Cut) Reach(int goal, CheckLimits limits)
    {
        try
        {
            var search = Start(goal);
            while (true)
            {
                if (limits.Reached() is { } limit) return (null, limit);
                var before = search.Steps;
                var status = search.Run(limits.Slice(ExplainingSliceSteps));
                limits.Spend(search.Steps - before);
                if (status is not SearchStatus.Running) return (status is SearchStatus.Found ? search : null, null);
            }
        }
        catch (MemoryBudgetException)
        {
            return (null, UndecidedReason.Memory);
        }
    }

    private ComponentSearch Start(int goal)
    {
        try
        {
            return new ComponentSearch(_plan!, ModelFor(goal), _memory, goal);
        }
        catch (MemoryBudgetException)
        {
            _memory.Close();
            throw;
        }
    }

    private IModel ModelFor(int goal)
    {
        if (component.HasTransactions) return new TransactionModel(_plan!, _memory);
        var register = new RegisterModel(_plan!, _memory);
        if (register.IsList) register.PruneForGoal(_plan!, goal);
        return register;
    }
}
