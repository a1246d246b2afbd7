using Grpc.Core;
using KvStore.Server.Grpc;

namespace KvStore.Server.Etcd.Locking;

/// <summary>
/// The context of a call that a handler makes on behalf of its caller. It has the caller's identity and keyspace, but
/// its own deadline and cancellation token, and it sends nothing to the caller.
/// </summary>
internal sealed class InnerCall : ServerCallContext
{
    private readonly ServerCallContext _outer;

    public InnerCall(ServerCallContext outer, DateTime deadline, CancellationToken cancellationToken)
    {
        (_outer, DeadlineCore, CancellationTokenCore) = (outer, deadline, cancellationToken);
        UserState[EndableCall.HttpContextKey] = outer.GetHttpContext();
    }

    protected override DateTime DeadlineCore { get; }
    protected override CancellationToken CancellationTokenCore { get; }
    protected override string MethodCore => _outer.Method;
    protected override string HostCore => _outer.Host;
    protected override string PeerCore => _outer.Peer;
    protected override Metadata RequestHeadersCore => _outer.RequestHeaders;
    protected override AuthContext AuthContextCore => _outer.AuthContext;
    protected override Metadata ResponseTrailersCore { get; } = [];
    protected override Status StatusCore { get; set; }
    protected override WriteOptions? WriteOptionsCore { get; set; }

    protected override Task WriteResponseHeadersAsyncCore(Metadata responseHeaders) => Task.CompletedTask;

    protected override ContextPropagationToken CreatePropagationTokenCore(ContextPropagationOptions? options) =>
        throw new NotSupportedException("Inner calls do not propagate their context.");
}
