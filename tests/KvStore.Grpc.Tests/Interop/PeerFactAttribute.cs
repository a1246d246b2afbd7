namespace KvStore.Grpc.Tests.Interop;

/// <summary>
/// Marks a test that needs another gRPC implementation (a <c>Peer</c>). If that implementation is not installed, the
/// test is skipped, or fails if <c>KVSTORE_REQUIRE_INTEROP=1</c>.
/// </summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class PeerFactAttribute : FactAttribute
{
    public PeerFactAttribute(Peer peer) => Skip = Peers.ReasonToSkip(peer);
}
