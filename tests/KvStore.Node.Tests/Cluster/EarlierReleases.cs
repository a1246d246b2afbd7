using KvStore.Node.Peer;
using KvStore.Raft;

namespace KvStore.Node.Tests.Cluster;

/// <summary>What nodes of earlier releases leave out of their frames.</summary>
internal static class EarlierReleases
{
    /// <summary>All nodes are of the first release, and the cluster has version 1.</summary>
    public static bool SayNothingOfVersions(NodeId from, NodeId to, PeerFrame frame)
    {
        frame.ClusterVersion = 0;
        foreach (var message in frame.Messages) message.ClusterVersion = 0;
        return true;
    }

    /// <summary>All nodes are of release 0.4.0, which needs a snapshot's state in one chunk.</summary>
    public static bool TakeNoStatePieces(NodeId from, NodeId to, PeerFrame frame)
    {
        foreach (var message in frame.Messages) message.TakesStatePieces = false;
        return true;
    }
}
