using Grpc.Core;
using KvStore.Etcd.V3;

namespace KvStore.Bench.Suite.EtcdApi;

/// <summary>
/// Opens many watches of single objects, as kubelets do, and counts the events that the watches receive.
/// </summary>
internal sealed class ObjectWatchers : IAsyncDisposable
{
    public const int Count = 10_000;
    private const int WatchesPerStream = 100;
    private static readonly TimeSpan TimeLimit = TimeSpan.FromSeconds(60), PollInterval = TimeSpan.FromMilliseconds(10);

    private readonly List<(IDisposable Call, Task Reading)> _streams = [];
    private readonly ObjectStore _objects;
    /// <summary>The number of watch creation responses and events that are expected but have not arrived yet.</summary>
    private long _outstanding = Count;

    private ObjectWatchers(ObjectStore objects) => _objects = objects;

    /// <summary>Returns when every watch has been confirmed.</summary>
    public static async Task<ObjectWatchers> StartAsync(ObjectStore objects)
    {
        var watchers = new ObjectWatchers(objects);
        foreach (var (number, watches) in Enumerable.Range(0, Count).Chunk(WatchesPerStream).Index())
        {
            var call = objects.OpenWatchStream(number);
            watchers._streams.Add((call, watchers.ReadAsync(call.ResponseStream)));
            foreach (var watch in watches)
                await call.RequestStream.WriteAsync(
                    new() { CreateRequest = new() { Key = ObjectStore.KeyOf(watch % objects.Count) } });
        }
        await watchers.AwaitDeliveryAsync();
        return watchers;
    }

    /// <summary>Updates an object, and expects an event on each of its watches.</summary>
    public Task UpdateAsync(int caller, int index)
    {
        Interlocked.Add(ref _outstanding, Count / _objects.Count + (index < Count % _objects.Count ? 1 : 0));
        return _objects.UpdateAsync(caller, index);
    }

    /// <exception cref="BenchException">The watches did not receive exactly the expected events in time.</exception>
    public async Task AwaitDeliveryAsync()
    {
        var limit = DateTime.UtcNow + TimeLimit;
        while (Interlocked.Read(ref _outstanding) is not 0 and var outstanding)
        {
            foreach (var (_, reading) in _streams.Where(stream => stream.Reading.IsCompleted)) await reading;
            if (outstanding < 0) throw new BenchException($"The watches received {-outstanding} events too many.");
            if (DateTime.UtcNow > limit)
                throw new BenchException($"The watches lack {outstanding} events after {TimeLimit.TotalSeconds} s.");
            await Task.Delay(PollInterval);
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var (call, _) in _streams) call.Dispose();
        // Disposing a call cancels its read. AwaitDeliveryAsync has reported any failure that affected the results.
        await Task.WhenAll(_streams.Select(stream => stream.Reading))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task ReadAsync(IAsyncStreamReader<WatchResponse> responses)
    {
        await foreach (var response in responses.ReadAllAsync())
        {
            if (response.Canceled) throw new BenchException($"A watch was canceled: {response}");
            Interlocked.Add(ref _outstanding, response.Created ? -1 : -response.Events.Count);
        }
        throw new BenchException("The server closed a watch stream.");
    }
}
