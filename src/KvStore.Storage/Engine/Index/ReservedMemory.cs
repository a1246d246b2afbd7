namespace KvStore.Storage.Engine.Index;

/// <summary>
/// Counts temporary memory against a budget until it is disposed, so that cached pages are evicted to make room.
/// </summary>
internal sealed class ReservedMemory(IndexBudget budget) : IIndexMemory, IDisposable
{
    public long ResidentBytes { get; private set; }
    public long HistoryBytes => 0;

    public void Add(long bytes)
    {
        budget.Remove(this);
        ResidentBytes += bytes;
        budget.Add(this);
    }

    public void Dispose() => budget.Remove(this);
}
