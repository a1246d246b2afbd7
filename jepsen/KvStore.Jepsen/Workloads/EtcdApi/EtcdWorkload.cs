using System.Collections.Concurrent;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Etcd.V3;
using KvStore.Jepsen.Recording;

namespace KvStore.Jepsen.Workloads.EtcdApi;

/// <summary>
/// A workload that uses only the etcd API, at any node. Writers change registers and a feed, which is a watched prefix.
/// Readers get the registers and watch the feed.
/// </summary>
internal sealed class EtcdWorkload : IWorkload
{
    private static readonly TimeSpan Rest = TimeSpan.FromMilliseconds(15), StartTimeout = TimeSpan.FromSeconds(60);

    private readonly ConcurrentDictionary<RecordingClient, EtcdConnection> _connections = new();
    private readonly EtcdRegisters _registers = new();
    private IReadOnlyList<string> _endpoints = [];
    private FollowerRouting? _routing;
    private EtcdFeed? _feed;

    public string Keyspace => "etcd";

    public bool NeedsHistory => true;

    /// <summary>Waits until the cluster serves the etcd API, and reads the revision at which the feed starts.</summary>
    public async Task PrepareAsync(WorkloadContext site, CancellationToken cancellationToken)
    {
        (_endpoints, _routing) = (site.Endpoints, site.Routing);
        using var etcd = new EtcdConnection(_endpoints, new Random(0));
        var request = new RangeRequest { Key = ByteString.CopyFromUtf8(EtcdFeed.Prefix) };
        var limit = DateTime.UtcNow + StartTimeout;
        while (_feed is null)
        {
            try
            {
                _feed = new EtcdFeed((await etcd.Kv.RangeAsync(request, EtcdConnection.Limited())).Header.Revision);
            }
            catch (RpcException) when (DateTime.UtcNow < limit)
            {
                await Task.Delay(Rest, cancellationToken);
            }
        }
    }

    public async Task StepAsync(RecordingClient actor, CancellationToken stop)
    {
        var etcd = ConnectionOf(actor);
        // After a failure, the client only reads until a call succeeds. Further writes could have unknown outcomes, and
        // many of those make the history expensive to check.
        var operation = (actor.Role, actor.Random.Next(100)) switch
        {
            _ when etcd.HasFailed => _registers.GetAsync(actor, etcd),
            (RecordingClientRole.Reader, < 5) => _feed!.WatchAsync(actor, etcd),
            (RecordingClientRole.Reader, _) or (_, < 25) => _registers.GetAsync(actor, etcd),
            (_, < 65) => _registers.SwapAsync(actor, etcd),
            (_, < 75) => _registers.PutAsync(actor, etcd),
            _ => _feed!.WriteAsync(actor, etcd),
        };
        etcd.Record(await operation);
        await ThinkTime.RestAsync(actor, Rest, stop);
    }

    public async Task<bool> FinishAsync(RecordingClient actor)
    {
        var etcd = ConnectionOf(actor);
        return await _registers.ReadAllAsync(actor, etcd)
            && await FinalReads.RepeatAsync(() => etcd.PauseUnlessAnsweredAsync(_feed!.ReadWholeAsync(actor, etcd)));
    }

    public Task CleanUpAsync()
    {
        foreach (var connection in _connections.Values) connection.Dispose();
        return Task.CompletedTask;
    }

    private EtcdConnection ConnectionOf(RecordingClient actor) =>
        _connections.GetOrAdd(actor, _ => new EtcdConnection(_endpoints, actor.Random) { Routing = _routing });
}
