using KvStore.Node.Peer;
using KvStore.Raft;

namespace KvStore.Node.Tests.Cluster;

/// <summary>Network filters that remove the fields that earlier releases do not send.</summary>
internal static class EarlierReleases
{
    /// <summary>Simulates a cluster at version 1 whose nodes all run the first release.</summary>
    public static bool SayNothingOfVersions(NodeId from, NodeId to, PeerFrame frame)
    {
        frame.ClusterVersion = 0;
        foreach (var message in frame.Messages) message.ClusterVersion = 0;
        return true;
    }

    /// <summary>Simulates nodes of release 0.4.0, which cannot receive a snapshot's state in several chunks.</summary>
    public static bool TakeNoStatePieces(NodeId from, NodeId to, PeerFrame frame)
    {
        foreach (var message in frame.Messages) message.TakesStatePieces = false;
        return true;
    }
}
