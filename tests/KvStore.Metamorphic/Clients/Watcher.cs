using KvStore.Client;

namespace KvStore.Metamorphic.Clients;

/// <summary>Collects the events of a watch in the background.</summary>
internal sealed class Watcher : IDisposable
{
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _running;
    private List<KvWatchEvent> _events = [];

    public Watcher(IKvKeyspace keyspace, KvRange range, KvWatchOptions options)
    {
        Keyspace = keyspace.Name;
        _running = CollectAsync(keyspace.WatchAsync(range, options, _stop.Token));
    }

    public string Keyspace { get; }

    /// <summary>The error that has ended the watch, or null while it runs.</summary>
    public Exception? Error => _running.Exception?.InnerException;

    public List<KvWatchEvent> TakeEvents()
    {
        (var taken, _events) = (_events, []);
        return taken;
    }

    public void Dispose() => _stop.Cancel();

    private async Task CollectAsync(IAsyncEnumerable<KvWatchBatch> batches)
    {
        await foreach (var batch in batches) _events.AddRange(batch.Events);
    }
}
