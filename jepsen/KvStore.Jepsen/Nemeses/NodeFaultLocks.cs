namespace KvStore.Jepsen.Nemeses;

/// <summary>
/// Per-node locks that prevent two nemeses from manipulating the same process or disk concurrently. Nodes are numbered
/// from 0.
/// </summary>
internal sealed class NodeFaultLocks(int nodes)
{
    private readonly SemaphoreSlim[] _gates = [.. Enumerable.Range(0, nodes).Select(_ => new SemaphoreSlim(1, 1))];

    /// <summary>Waits until it has locked all given nodes. Disposing the result releases them.</summary>
    public async Task<IDisposable> TakeAsync(IReadOnlyCollection<int> wanted)
    {
        // Lock the nodes in ascending order to avoid deadlocks.
        var ordered = wanted.Distinct().Order().ToArray();
        foreach (var node in ordered) await _gates[node].WaitAsync();
        return new Claim(_gates, ordered);
    }

    private sealed class Claim(SemaphoreSlim[] gates, int[] nodes) : IDisposable
    {
        public void Dispose()
        {
            foreach (var node in nodes) gates[node].Release();
        }
    }
}
