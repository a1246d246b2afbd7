using Grpc.Core;
using KvStore.Etcd.V3;
using KvStore.Node;
using KvStore.Server.Access;
using KvStore.Server.Grpc;

namespace KvStore.Server.Etcd.Watches;

/// <summary>
/// If the caller is not signed in, refuses each of its watches separately instead of failing the stream. Clients sign
/// in again after a refused watch, but close their watches permanently if the stream fails. The streams of other
/// callers go to the regular watch service.
/// </summary>
internal sealed class WatchAuthentication(InProcessServiceRegistry etcd, AccessGate gate, EtcdKeyspaces keyspaces,
    EtcdHeaders headers)
    : Watch.WatchBase
{
    private readonly DuplexStreamingServerMethod<WatchRequest, WatchResponse> _watch =
        etcd.Duplex<WatchRequest, WatchResponse>("etcdserverpb.Watch", "Watch");

    public override async Task Watch(IAsyncStreamReader<WatchRequest> requestStream,
        IServerStreamWriter<WatchResponse> responseStream, ServerCallContext context)
    {
        if (await RefusalAsync(context).ConfigureAwait(false) is not { } reason)
        {
            await _watch(requestStream, responseStream, context).ConfigureAwait(false);
            return;
        }
        var refusal = new WatchResponse
        {
            Header = headers.Of(keyspaces.Of(context), revision: 0), WatchId = EtcdWatchStream.NoWatch, Created = true,
            Canceled = true, CancelReason = reason,
        };
        while (await requestStream.MoveNext(context.CancellationToken).ConfigureAwait(false))
            if (requestStream.Current.CreateRequest is not null)
                await responseStream.WriteAsync(refusal, context.CancellationToken).ConfigureAwait(false);
    }

    private async ValueTask<string?> RefusalAsync(ServerCallContext context)
    {
        try
        {
            await gate.RequireUserAsync(Caller.Of(context), context.Method, MetaGroupLossPolicy.Unavailable,
                context.CancellationToken).ConfigureAwait(false);
            return null;
        }
        catch (NodeException e) when (e.Error.Code is NodeErrorCode.Unauthenticated or NodeErrorCode.TokenExpired)
        {
            return WatchRequests.ReasonOf(EtcdErrors.Translate(e.Error, context).Status);
        }
    }
}
