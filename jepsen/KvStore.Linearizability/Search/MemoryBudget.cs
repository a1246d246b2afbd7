namespace KvStore.Linearizability.Search;

/// <summary>
/// The memory budget that all searches of one check share. Arrays that were replaced by larger ones stay charged,
/// because they may not have been garbage collected yet. The limit therefore bounds actual memory use, not only the
/// reachable objects.
/// </summary>
internal sealed class MemoryBudget(long bytesMax)
{
    public long Held { get; private set; }

    public long Peak { get; private set; }

    public bool CanAfford(long bytes) => Held + bytes <= bytesMax;

    /// <exception cref="MemoryBudgetException">The remaining budget is too small. Nothing was charged.</exception>
    public void Charge(long bytes)
    {
        if (!CanAfford(bytes)) throw new MemoryBudgetException();
        Held += bytes;
        Peak = Math.Max(Peak, Held);
    }

    public void Release(long bytes)
    {
        Held -= bytes;
        Invariant.That(Held >= 0);
    }
}
