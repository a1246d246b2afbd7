namespace KvStore.Grpc.Tests.Interop;

/// <summary>
/// A test that needs a peer. If the peer is missing, the test is skipped, or fails if <c>KVSTORE_REQUIRE_INTEROP=1</c>.
/// </summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class PeerFactAttribute : FactAttribute
{
    public PeerFactAttribute(Peer peer) => Skip = Peers.ReasonToSkip(peer);
}
