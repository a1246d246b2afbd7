using Grpc.Core;
using KvStore.Node;
using KvStore.Node.Watches;
using KvStore.Protocol.V1;
using KvStore.Server.Forwarding;
using KvStore.Server.Guards;
using KvStore.Server.Requests;

namespace KvStore.Server.Watches;

/// <summary>Implements kvstore.v1.Watch, in which each stream carries many watches.</summary>
internal sealed class WatchService(WatchPath watchPath, RangeResolver ranges, TimeSpan bookmarkInterval,
    Func<RequestContext, WatchAccess?> accessOf, Router? router = null)
{
    // This source is never disposed, because a call that arrives during shutdown still links to its token.
    private readonly CancellationTokenSource _closing = new();

    public async Task Watch(IAsyncStreamReader<WatchRequest> requestStream,
        IServerStreamWriter<WatchResponse> responseStream, RequestContext context)
    {
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(context.CancellationToken, _closing.Token);
        var stream = new WatchStream(watchPath, ranges, responseStream, bookmarkInterval, accessOf(context), context)
        {
            MayBeRelayed = router is not null && WatchRelay.IsRequested(context),
        };
        try
        {
            if (router is not null && WatchRelay.TargetOf(context, router) is { } target)
                await WatchRelay.RunAsync(target, requestStream, responseStream, context, ended).ConfigureAwait(false);
            else await stream.RunAsync(requestStream, ended).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (_closing.IsCancellationRequested
            && !context.CancellationToken.IsCancellationRequested)
        {
            throw new NodeException(NodeError.Stopping);
        }
        catch (OperationCanceledException) when (stream.Failure is { } failure)
        {
            throw failure;
        }
    }

    /// <summary>Closes all streams when the node shuts down, so that their clients move to other nodes.</summary>
    public void Close() => _closing.Cancel();
}
