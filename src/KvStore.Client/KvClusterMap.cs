using System.ComponentModel;
using KvStore.Client.History;
using KvStore.Client.Standby;
using KvStore.Protocol.V1;

namespace KvStore.Client;

/// <summary>The layout of the cluster, as known to the responding node.</summary>
/// <param name="ClusterId">The cluster's id in hexadecimal.</param>
/// <param name="Revision">A number that increases with every change of the map.</param>
/// <param name="ClusterVersion">The feature level that is enabled, which all nodes support.</param>
/// <param name="Nodes">The nodes, ordered by id.</param>
/// <param name="Groups">The Raft groups, ordered by id.</param>
/// <param name="Ranges">The ranges, ordered by keyspace and start key.</param>
public sealed record KvClusterMap(string ClusterId, ulong Revision, int ClusterVersion, IReadOnlyList<KvNode> Nodes,
    IReadOnlyList<KvGroup> Groups, IReadOnlyList<KvRangePlace> Ranges)
{
    /// <summary>
    /// The recoveries from a permanent loss of quorum, oldest first. Their count is the cluster's epoch.
    /// </summary>
    public IReadOnlyList<KvRecovery> Recoveries { get; init; } = [];

    /// <summary>The replication factor of data groups.</summary>
    public int ReplicasPerGroup { get; init; }

    /// <summary>
    /// The greatest node id ever assigned, even if that node was removed.
    /// </summary>
    public ulong LastNodeId { get; init; }

    /// <summary>The role of the cluster, or null if it has always been a primary.</summary>
    public KvClusterRole? Role { get; init; }

    /// <summary>The keyspaces, ordered by id.</summary>
    public IReadOnlyList<KvKeyspaceInfo> Keyspaces { get; init; } = [];

    /// <summary>The last 64 keyspaces that were dropped, oldest first.</summary>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public IReadOnlyList<KvDroppedKeyspace> DroppedKeyspaces { get; init; } = [];

    internal static KvClusterMap From(ClusterMap map) => new(
        map.ClusterId,
        map.Revision,
        (int)map.ClusterVersion,
        [.. map.Nodes.OrderBy(n => n.NodeId).Select(n => new KvNode(n.NodeId, n.ClientAddress, n.PeerAddress, n.Zone)
        {
            State = (KvNodeState)n.State, Region = n.Region, LeadersEvicted = n.LeadersEvicted,
        })],
        [.. map.Groups.OrderBy(g => g.GroupId).Select(
            g => new KvGroup(g.GroupId, g.LeaderNode, g.Term, [.. g.Replicas.Select(KvReplica.From)])
            {
                Wanted = [.. g.Wanted.Select(KvReplica.From)],
                DesiredVoters = g.DesiredVoters == 0 ? null : (int)g.DesiredVoters, IsUnreachable = g.Unreachable,
            })],
        [.. map.Ranges.Select(KvRangePlace.From)
            .OrderBy(r => r.Keyspace, StringComparer.Ordinal).ThenBy(r => Convert.ToHexString(r.Keys.Start.Memory.Span),
                StringComparer.Ordinal)])
    {
        ReplicasPerGroup = (int)map.ReplicasPerGroup,
        LastNodeId = map.LastNodeId,
        Role = map.Role is { } role ? KvClusterRole.From(role) : null,
        Keyspaces = [.. map.Keyspaces.Select(KvKeyspaceInfo.From)],
        DroppedKeyspaces = [.. map.DroppedKeyspaces.Select(KvDroppedKeyspace.From)],
        Recoveries = [.. map.Recoveries.Select(
            r => new KvRecovery(DateTimeOffset.FromUnixTimeMilliseconds(r.UnixTimeMs), [.. r.LostNodes]))],
    };
}

/// <summary>A recovery from a permanent loss of quorum, in which acknowledged writes may have been lost.</summary>
/// <param name="Time">The time of the recovery, by the clock of a surviving node.</param>
/// <param name="LostNodes">The ids of the nodes that were declared lost.</param>
public sealed record KvRecovery(DateTimeOffset Time, IReadOnlyList<ulong> LostNodes);

/// <summary>A server process of the cluster.</summary>
/// <param name="Id">The node's id.</param>
/// <param name="ClientAddress">The address at which the node serves clients, as <c>host:port</c>.</param>
/// <param name="PeerAddress">The address at which the node serves other nodes, as <c>host:port</c>.</param>
/// <param name="Zone">The node's failure domain, which may be empty.</param>
public sealed record KvNode(ulong Id, string ClientAddress, string PeerAddress, string Zone)
{
    /// <summary>The node's membership state.</summary>
    public KvNodeState State { get; init; }

    /// <summary>The node's region, which may be empty.</summary>
    public string Region { get; init; } = "";

    /// <summary>Whether <see cref="KvCluster.EvictLeadersAsync"/> keeps leaders off the node.</summary>
    public bool LeadersEvicted { get; init; }
}

/// <summary>The membership state of a node.</summary>
public enum KvNodeState
{
    /// <summary>The node can hold replicas.</summary>
    Active,
    /// <summary>The node receives no new replicas, and its replicas are being moved away.</summary>
    Draining,
    /// <summary>The node is being removed from the cluster.</summary>
    Leaving,
    /// <summary>The node was added, but its process has not joined yet.</summary>
    Expected,
    /// <summary>The node was declared lost in a recovery and has not been replaced.</summary>
    Lost,
}

/// <summary>A Raft group.</summary>
/// <param name="Id">The group's id. Group 0 is the meta group.</param>
/// <param name="Leader">The id of the last known leader node, or 0 if it is unknown.</param>
/// <param name="Term">The Raft term in which that leader was observed.</param>
/// <param name="Replicas">The group's current replicas.</param>
public sealed record KvGroup(ulong Id, ulong Leader, ulong Term, IReadOnlyList<KvReplica> Replicas)
{
    /// <summary>The desired replicas while a change is pending, and otherwise empty.</summary>
    public IReadOnlyList<KvReplica> Wanted { get; init; } = [];

    /// <summary>The number of voters that a placement policy asks for, or null if the default applies.</summary>
    public int? DesiredVoters { get; init; }

    /// <summary>Whether the responding node has not reached a quorum of the voters for several seconds.</summary>
    public bool IsUnreachable { get; init; }
}

/// <summary>A replica of a group on one node.</summary>
/// <param name="Id">The replica's id, which is never reused.</param>
/// <param name="Node">The id of the node that stores the replica.</param>
/// <param name="Kind">Whether the replica votes.</param>
public sealed record KvReplica(ulong Id, ulong Node, KvReplicaKind Kind)
{
    /// <summary>Whether the replica is a permanent learner that a placement policy keeps for nearby reads.</summary>
    public bool IsReadReplica { get; init; }

    /// <summary>Whether the replica is gone, because its node was replaced or declared lost in a recovery.</summary>
    public bool IsLost { get; init; }

    internal static KvReplica From(ReplicaDescriptor replica) =>
        new(replica.ReplicaId, replica.NodeId, replica.Learner ? KvReplicaKind.Learner : KvReplicaKind.Voter)
        {
            IsReadReplica = replica.ReadReplica, IsLost = replica.Lost,
        };
}

/// <summary>Whether a replica votes.</summary>
public enum KvReplicaKind
{
    /// <summary>The replica votes and counts towards quorums.</summary>
    Voter,
    /// <summary>The replica receives the log but does not vote.</summary>
    Learner,
}

/// <summary>A range and the group that owns it.</summary>
/// <param name="Id">The range's id.</param>
/// <param name="Epoch">The version of the range's boundaries and owner, by which nodes detect stale routes.</param>
/// <param name="Group">The id of the owning group.</param>
/// <param name="Keyspace">The keyspace that contains the range.</param>
/// <param name="Keys">The interval of keys that the range covers.</param>
public sealed record KvRangePlace(ulong Id, ulong Epoch, ulong Group, string Keyspace, KvRange Keys)
{
    internal static KvRangePlace From(RangeDescriptor range) => new(range.RangeId, range.Epoch, range.Group,
        range.Keyspace, new KvRange(new KvBytes(range.Start.Memory), new KvBytes(range.End.Memory)));
}
