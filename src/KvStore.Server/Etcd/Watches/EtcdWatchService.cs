using Grpc.Core;
using KvStore.Etcd;
using KvStore.Etcd.V3;
using KvStore.Node;
using KvStore.Node.Watches;
using KvStore.Server.Guards;
using KvStore.Server.Requests;

namespace KvStore.Server.Etcd.Watches;

/// <summary>Implements etcdserverpb.Watch on the node's watches, with the authorization of native watches.</summary>
/// <param name="stopping">Cancelled when the server stops.</param>
internal sealed class EtcdWatchService(WatchPath watchPath, EtcdKeyspaces keyspaces, EtcdRevisions revisions,
    EtcdHeaders headers, RequireLeaderCheck leader, Func<RequestContext, WatchAccess?> accessOf,
    CancellationToken stopping)
{
    public async Task Watch(IAsyncStreamReader<WatchRequest> requestStream,
        IServerStreamWriter<WatchResponse> responseStream, RequestContext context)
    {
        var (keyspace, access) = (keyspaces.Of(context), accessOf(context));
        var requests = new WatchRequests(watchPath, keyspace, revisions, headers, access, context);
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(context.CancellationToken, stopping);
        try
        {
            // An etcd client puts all its watches on one stream. One stream may use only half of the node's watch
            // limit, which leaves room for other clients.
            await new EtcdWatchStream(keyspace, requests, headers, access, responseStream, watchPath.CountMax / 2)
                .RunAsync(requestStream, ended.Token).ConfigureAwait(false);
        }
        catch (NodeException e) when (EtcdErrors.Find(e.Error, context) == EtcdError.NoLeader
            && !leader.IsMissing(context))
        {
            // Report "leader changed", because Go's client closes its watches on "no leader" but resumes them on any
            // other Unavailable error.
            throw EtcdErrors.Replace(e.Error, EtcdError.LeaderChanged);
        }
    }
}
