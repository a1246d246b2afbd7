using KvStore.Raft;

namespace KvStore.Node.Transport;

/// <summary>The measured round trip from this node to another one.</summary>
/// <param name="Node">The other node.</param>
/// <param name="Smoothed">The median of the recent samples, which includes queueing and jitter.</param>
/// <param name="Least">The least of the recent samples, which load does not raise.</param>
internal readonly record struct PeerRoundTrip(NodeId Node, TimeSpan Smoothed, TimeSpan Least);
