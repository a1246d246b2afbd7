using KvStore.Protocol.V1;

namespace KvStore.Client;

/// <summary>The cluster as the answering node knows it.</summary>
/// <param name="ClusterId">Hexadecimal.</param>
/// <param name="Revision">Grows with every change of the map.</param>
/// <param name="ClusterVersion">The feature level that all nodes support.</param>
/// <param name="Nodes">By id.</param>
/// <param name="Groups">By id.</param>
/// <param name="Ranges">By keyspace and start.</param>
public sealed record KvClusterMap(string ClusterId, ulong Revision, int ClusterVersion, IReadOnlyList<KvNode> Nodes,
    IReadOnlyList<KvGroup> Groups, IReadOnlyList<KvRangePlace> Ranges)
{
    /// <summary>Each time that a quorum was lost for good, oldest first. Their number is the cluster's epoch.</summary>
    public IReadOnlyList<KvRecovery> Recoveries { get; init; } = [];

    /// <summary>How many replicas a group with data is to have; 0 in cluster version 1.</summary>
    public int ReplicasPerGroup { get; init; }

    internal static KvClusterMap From(ClusterMap map) => new(
        map.ClusterId,
        map.Revision,
        (int)map.ClusterVersion,
        [.. map.Nodes.OrderBy(n => n.NodeId).Select(
            n => new KvNode(n.NodeId, n.ClientAddress, n.PeerAddress, n.Zone) { State = (KvNodeState)n.State })],
        [.. map.Groups.OrderBy(g => g.GroupId).Select(
            g => new KvGroup(g.GroupId, g.LeaderNode, g.Term, [.. g.Replicas.Select(KvReplica.From)])
            {
                Wanted = [.. g.Wanted.Select(KvReplica.From)],
            })],
        [.. map.Ranges.Select(
            r => new KvRangePlace(r.RangeId, r.Epoch, r.Group, r.Keyspace,
                new KvRange(new KvBytes(r.Start.Memory), new KvBytes(r.End.Memory))))
            .OrderBy(r => r.Keyspace, StringComparer.Ordinal).ThenBy(r => Convert.ToHexString(r.Keys.Start.Memory.Span),
                StringComparer.Ordinal)])
    {
        ReplicasPerGroup = (int)map.ReplicasPerGroup,
        Recoveries = [.. map.Recoveries.Select(
            r => new KvRecovery(DateTimeOffset.FromUnixTimeMilliseconds(r.UnixTimeMs), [.. r.LostNodes]))],
    };
}

/// <summary>The cluster went on after it had lost a quorum: acknowledged writes may be missing.</summary>
/// <param name="Time">By the clock of a survivor.</param>
/// <param name="LostNodes">The nodes that were given up.</param>
public sealed record KvRecovery(DateTimeOffset Time, IReadOnlyList<ulong> LostNodes);

/// <summary>One server process.</summary>
/// <param name="Id">Its id.</param>
/// <param name="ClientAddress">Where it serves clients, as <c>host:port</c>.</param>
/// <param name="PeerAddress">Where it serves other nodes.</param>
/// <param name="Zone">What it shares fate with; may be empty.</param>
public sealed record KvNode(ulong Id, string ClientAddress, string PeerAddress, string Zone)
{
    /// <summary>Whether it is there to stay.</summary>
    public KvNodeState State { get; init; }
}

/// <summary>Whether a node is there to stay.</summary>
public enum KvNodeState
{
    /// <summary>It may hold replicas.</summary>
    Active,
    /// <summary>It gets no new replicas, and those that it has are moved away.</summary>
    Draining,
    /// <summary>It is being taken out of the cluster.</summary>
    Leaving,
    /// <summary>It was added, and its process has not joined yet.</summary>
    Expected,
    /// <summary>It was given up in a recovery, and nobody has its place.</summary>
    Lost,
}

/// <summary>One Raft group.</summary>
/// <param name="Id">Its id; 0 is the meta group.</param>
/// <param name="Leader">The leading node as far as is known; 0: unknown.</param>
/// <param name="Term">The Raft term of that knowledge.</param>
/// <param name="Replicas">Its replicas.</param>
public sealed record KvGroup(ulong Id, ulong Leader, ulong Term, IReadOnlyList<KvReplica> Replicas)
{
    /// <summary>The replicas that it is to have; empty when nothing is to change.</summary>
    public IReadOnlyList<KvReplica> Wanted { get; init; } = [];
}

/// <summary>One group's copy on one node.</summary>
/// <param name="Id">Its id, never reused.</param>
/// <param name="Node">The node that keeps it.</param>
/// <param name="Kind">Whether it votes.</param>
public sealed record KvReplica(ulong Id, ulong Node, KvReplicaKind Kind)
{
    internal static KvReplica From(ReplicaDescriptor replica) =>
        new(replica.ReplicaId, replica.NodeId, replica.Learner ? KvReplicaKind.Learner : KvReplicaKind.Voter);
}

/// <summary>Whether a replica votes.</summary>
public enum KvReplicaKind
{
    /// <summary>It counts for quorums.</summary>
    Voter,
    /// <summary>It only follows.</summary>
    Learner,
}

/// <summary>One range and the group that owns it.</summary>
/// <param name="Id">The range's id.</param>
/// <param name="Epoch">Grows whenever the range changes its borders or its group.</param>
/// <param name="Group">The owner.</param>
/// <param name="Keyspace">The keyspace that it is a part of.</param>
/// <param name="Keys">Its keys.</param>
public sealed record KvRangePlace(ulong Id, ulong Epoch, ulong Group, string Keyspace, KvRange Keys);
