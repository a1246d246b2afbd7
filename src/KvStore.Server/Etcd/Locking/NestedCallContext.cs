using Grpc.Core;
using KvStore.Server.Grpc;

namespace KvStore.Server.Etcd.Locking;

/// <summary>
/// The context of a call that a handler makes on behalf of its caller. It has the caller's identity and keyspace, but
/// its own deadline and cancellation token, and it sends nothing to the caller.
/// </summary>
internal sealed class NestedCallContext(ServerCallContext outer, DateTime deadline, CancellationToken cancellationToken)
    : InProcessCall(outer.GetHttpContext(), outer.Method, deadline, cancellationToken)
{
    protected override Metadata RequestHeadersCore => outer.RequestHeaders;
}
