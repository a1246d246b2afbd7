using Grpc.Core;
using KvStore.Etcd.V3;

namespace KvStore.Bench.Suite.EtcdApi;

/// <summary>Consumes a watch in the background. Every revision must arrive once, in order, with one event.</summary>
internal sealed class UpdateWatch : IAsyncDisposable
{
    private static readonly TimeSpan TimeLimit = TimeSpan.FromSeconds(60), PollInterval = TimeSpan.FromMilliseconds(10);

    private readonly AsyncDuplexStreamingCall<WatchRequest, WatchResponse> _call;
    private readonly Task _reading;
    private long _next;

    private UpdateWatch(AsyncDuplexStreamingCall<WatchRequest, WatchResponse> call, long first)
    {
        (_call, _next) = (call, first);
        _reading = ReadAsync();
    }

    public static async Task<UpdateWatch> StartAsync(ChannelBase channel, WatchCreateRequest request)
    {
        var call = new Watch.WatchClient(channel).Watch();
        await call.RequestStream.WriteAsync(new WatchRequest { CreateRequest = request });
        return new UpdateWatch(call, request.StartRevision);
    }

    /// <exception cref="BenchException">The watch missed an update, or did not reach the revision in time.</exception>
    public async Task AwaitRevisionAsync(long revision)
    {
        var limit = DateTime.UtcNow + TimeLimit;
        while (Volatile.Read(ref _next) <= revision)
        {
            if (_reading.IsCompleted) await _reading;
            if (DateTime.UtcNow > limit)
                throw new BenchException($"The watch did not reach revision {revision} in {TimeLimit.TotalSeconds} s.");
            await Task.Delay(PollInterval);
        }
    }

    public async ValueTask DisposeAsync()
    {
        _call.Dispose();
        // Disposing the call cancels the read. AwaitRevisionAsync has reported any failure that affected the results.
        await _reading.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task ReadAsync()
    {
        await foreach (var response in _call.ResponseStream.ReadAllAsync())
        {
            if (response.Canceled) throw new BenchException($"The watch was canceled: {response}");
            foreach (var change in response.Events)
            {
                if (change.Kv.ModRevision != _next)
                    throw new BenchException($"The watch reported revision {change.Kv.ModRevision}, not {_next}.");
                Interlocked.Increment(ref _next);
            }
        }
        throw new BenchException("The server closed the watch stream.");
    }
}
