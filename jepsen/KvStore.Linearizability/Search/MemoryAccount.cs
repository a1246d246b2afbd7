namespace KvStore.Linearizability.Search;

/// <summary>The part of the memory budget that one search uses. All of it is released when the search ends.</summary>
internal sealed class MemoryAccount(MemoryBudget budget)
{
    public long Held { get; private set; }

    public bool CanAfford(long bytes) => budget.CanAfford(bytes);

    /// <summary>
    /// Reserves memory from the budget. Call it before allocating and before changing any state, so that the caller can
    /// be retried after other searches have released memory.
    /// </summary>
    /// <exception cref="MemoryBudgetException">The remaining budget is too small. Nothing was charged.</exception>
    public void Charge(long bytes)
    {
        budget.Charge(bytes);
        Held += bytes;
    }

    public void Close()
    {
        budget.Release(Held);
        Held = 0;
    }
}
