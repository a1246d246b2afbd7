using KvStore.Raft;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.StateMachine.Placement;

/// <summary>
/// One revision of the cluster map, which lists the nodes, groups, ranges and range epochs. The meta group replicates
/// it. Immutable.
/// </summary>
public sealed class ClusterMap
{
    /// <summary>
    /// The number of range ids that a recovery skips, which is more than the lost entries can have assigned. It must
    /// never change, because all replicas must agree.
    /// </summary>
    private const ulong RangeIdsSkipped = 10_000;

    private readonly Dictionary<RangeId, RangeDescriptor> _rangesById;
    private readonly Dictionary<GroupId, GroupDescriptor> _groupsById;
    private readonly Dictionary<NodeId, NodeDescriptor> _nodesById;
    private readonly HashSet<GroupId> _dedicatedGroups;
    private GroupPolicies? _policies;

    public ClusterMap(ReadOnlyMemory<byte> clusterId, ulong revision, uint clusterVersion,
        IReadOnlyList<NodeDescriptor> nodes, IReadOnlyList<GroupDescriptor> groups,
        IReadOnlyList<RangeDescriptor> ranges, IReadOnlyList<KeyspaceDescriptor> keyspaces,
        NodeId lastNode = default, ReplicaId lastReplica = default)
    {
        ClusterId = clusterId;
        Revision = revision;
        ClusterVersion = clusterVersion;
        Nodes = nodes.OrderBy(n => n.Id).ToList();
        Groups = groups.OrderBy(g => g.Id).ToList();
        Keyspaces = keyspaces.OrderBy(k => k.Id).ToList();
        var sorted = ranges.ToList();
        sorted.Sort((a, b) => Compare(a, b.Keyspace, b.Start.Span));
        Ranges = sorted;
        _rangesById = ranges.ToDictionary(r => r.Id);
        _groupsById = groups.ToDictionary(g => g.Id);
        _nodesById = nodes.ToDictionary(n => n.Id);
        _dedicatedGroups = [.. ranges.Where(r => r.HasOwnGroup).Select(r => r.Group)];
        _dedicatedGroups.UnionWith(groups.Where(g => g.EtcdKeyspace != KeyspaceId.None).Select(g => g.Id));
        LastNode = lastNode > NodeId.None ? lastNode : nodes.Select(n => n.Id).DefaultIfEmpty().Max();
        LastReplica = lastReplica > ReplicaId.None ? lastReplica
            : groups.SelectMany(g => g.Replicas).Select(r => r.Id).DefaultIfEmpty().Max();
    }

    /// <summary>
    /// Returns the next revision of the map. Each argument that is not null replaces the current value.
    /// </summary>
    public ClusterMap Next(
        uint? clusterVersion = null, IReadOnlyList<NodeDescriptor>? nodes = null, NodeId? lastNode = null,
        IReadOnlyList<GroupDescriptor>? groups = null, ReplicaId? lastReplica = null, int? replicasPerGroup = null,
        IReadOnlyList<RangeDescriptor>? ranges = null, RangeId? lastRange = null,
        IReadOnlyList<HandOff>? handOffs = null, IReadOnlyList<HandOff>? endedHandOffs = null,
        BalancingMode? balancing = null, ulong? lastBackupSecond = null, ClusterRoleRecord? role = null,
        DroppedKeyspaces? dropped = null, IReadOnlyList<KeyspaceDescriptor>? keyspaces = null,
        GroupId? removedGroup = null) =>
        new(ClusterId, Revision + 1, clusterVersion ?? ClusterVersion, nodes ?? Nodes, groups ?? Groups,
            ranges ?? Ranges, keyspaces ?? Keyspaces, lastNode ?? LastNode, lastReplica ?? LastReplica)
        {
            ReplicasPerGroup = replicasPerGroup ?? ReplicasPerGroup, Recoveries = Recoveries,
            HandOffs = handOffs ?? HandOffs, EndedHandOffs = endedHandOffs ?? EndedHandOffs, Floors = Floors,
            StoredLastRange = lastRange ?? (ranges is null ? StoredLastRange : LastRange),
            Balancing = balancing ?? Balancing, Dropped = dropped ?? Dropped,
            LastBackupSecond = lastBackupSecond ?? LastBackupSecond, Role = role ?? Role,
            RemovedGroups = removedGroup is { } removed ? RemovedGroups.With(removed) : RemovedGroups,
        };

    /// <summary>
    /// Returns the first map after a recovery from quorum loss. It skips revisions, because the lost nodes may already
    /// have returned them to clients.
    /// </summary>
    internal ClusterMap After(QuorumRecovery recovery, ulong revisionsSkipped) =>
        new(ClusterId, Revision + revisionsSkipped, ClusterVersion, Nodes, Groups, Ranges, Keyspaces, LastNode,
            LastReplica)
        {
            ReplicasPerGroup = ReplicasPerGroup, Recoveries = [.. Recoveries, recovery],
            HandOffs = HandOffs, EndedHandOffs = EndedHandOffs, Floors = Floors, Balancing = Balancing,
            Dropped = Dropped, LastBackupSecond = LastBackupSecond, Role = Role,
            RemovedGroups = RemovedGroups.AfterRecovery(GroupChanges.NextId(this)),
            StoredLastRange = !ClusterFeature.MovingRanges.IsEnabledAt(ClusterVersion)
                ? StoredLastRange : new RangeId(LastRange.Value + RangeIdsSkipped),
        };

    public ReadOnlyMemory<byte> ClusterId { get; }
    public ulong Revision { get; }
    public uint ClusterVersion { get; }
    /// <summary>The greatest node id ever assigned. Ids are never reused.</summary>
    public NodeId LastNode { get; }
    /// <summary>The greatest replica id ever assigned in any group, including replicas that are only planned.</summary>
    public ReplicaId LastReplica { get; }
    /// <summary>
    /// The target number of replicas of each data group, regardless of the number of nodes. It is 0 if the cluster's
    /// membership has never changed.
    /// </summary>
    public int ReplicasPerGroup { get; init; }
    /// <summary>Whether the cluster adds groups and moves ranges by itself.</summary>
    public BalancingMode Balancing { get; init; }
    /// <summary>The Unix second at which the newest full backup of all keyspaces completed, or zero.</summary>
    public ulong LastBackupSecond { get; init; }

    /// <summary>The role, or null if the cluster has always been a primary. The message must not be modified.</summary>
    internal ClusterRoleRecord? Role { get; init; }
    /// <summary>The recoveries from quorum loss, oldest first. Their count is the cluster's epoch.</summary>
    public IReadOnlyList<QuorumRecovery> Recoveries { get; init; } = [];
    /// <summary>
    /// The hand-offs (range splits, moves and merges) that have not ended, in order of id. A group takes part in at
    /// most one.
    /// </summary>
    public IReadOnlyList<HandOff> HandOffs { get; init; } = [];
    /// <summary>
    /// The most recently ended range splits, moves and merges, oldest first. They are kept so that callers can learn
    /// their outcome.
    /// </summary>
    public IReadOnlyList<HandOff> EndedHandOffs { get; init; } = [];
    /// <summary>The greatest range id ever assigned or reserved. Ids are never reused.</summary>
    public RangeId LastRange =>
        new(Math.Max(StoredLastRange.Value, Ranges.Select(range => range.Id.Value).DefaultIfEmpty().Max()));
    /// <summary>
    /// The stored lower bound of <see cref="LastRange"/>. It is zero until the ranges first change, so that the
    /// encoding of older maps is unchanged.
    /// </summary>
    internal RangeId StoredLastRange { get; init; }
    /// <summary>
    /// The values above which all groups start their counters. They are zero unless a backup was restored into the
    /// cluster.
    /// </summary>
    internal CounterStartValues Floors { get; init; }
    /// <summary>The keyspaces that were dropped. The message must not be modified.</summary>
    internal DroppedKeyspaces Dropped { get; init; } = new();
    internal RemovedGroups RemovedGroups { get; init; } = RemovedGroups.None;
    /// <summary>The nodes, in order of id.</summary>
    public IReadOnlyList<NodeDescriptor> Nodes { get; }
    /// <summary>The groups, in order of id.</summary>
    public IReadOnlyList<GroupDescriptor> Groups { get; }
    /// <summary>
    /// The ranges, in order of keyspace and start key. They cover every keyspace without gaps or overlaps.
    /// </summary>
    public IReadOnlyList<RangeDescriptor> Ranges { get; }
    /// <summary>The keyspaces, in order of id.</summary>
    public IReadOnlyList<KeyspaceDescriptor> Keyspaces { get; }

    /// <summary>The indexes, in order of id, including those that are being dropped.</summary>
    internal IReadOnlyList<IndexDescriptor> Indexes => field ??=
        [.. Keyspaces.Where(each => each.Id.IsIndex)
            .Select(each => new IndexDescriptor(each, Recoveries.Count, ClusterVersion))];

    /// <summary>The ranges that count towards the size of a keyspace: its own, and those of its indexes.</summary>
    internal List<RangeDescriptor> RangesWithIndexes(KeyspaceId keyspace) =>
        [.. Ranges.Where(range => (range.Keyspace.IsIndex ? Find(range.Keyspace)?.Owner : range.Keyspace) == keyspace)];

    internal IndexDescriptor? FindIndex(KeyspaceId id) => Indexes.FirstOrDefault(index => index.Id == id);

    /// <summary>Returns the newest index of this name. Older ones may still exist while they are dropped.</summary>
    internal IndexDescriptor? FindIndex(KeyspaceId keyspace, ReadOnlySpan<byte> prefix, string name)
    {
        for (var i = Indexes.Count - 1; i >= 0; i--)
            if (Indexes[i].Definition is var found && found.KeyspaceId == keyspace.Value && found.Name == name
                && found.Prefix.Span.SequenceEqual(prefix))
                return Indexes[i];
        return null;
    }

    /// <summary>Whether the node has been a member and no longer is. Node ids are never reused.</summary>
    internal bool WasRemoved(NodeId node) => node > NodeId.None && node <= LastNode && Find(node) is null;

    /// <summary>Whether the group was removed, which is final. It had no keys and no leases left.</summary>
    internal bool WasRemoved(GroupId group) => RemovedGroups.Contains(group);

    /// <summary>The range that holds a key; null for an unknown keyspace.</summary>
    public RangeDescriptor? Resolve(KeyspaceId keyspace, ReadOnlySpan<byte> key)
    {
        // Find the last range that starts at or before the key.
        int low = 0, high = Ranges.Count;
        while (low < high)
        {
            var middle = (low + high) >>> 1;
            if (Compare(Ranges[middle], keyspace, key) <= 0) low = middle + 1;
            else high = middle;
        }
        if (low == 0) return null;
        var range = Ranges[low - 1];
        return range.Keyspace == keyspace && range.Contains(key) ? range : null;
    }

    public RangeDescriptor? Find(RangeId range) => _rangesById.GetValueOrDefault(range);
    /// <summary>Returns the range split, move or merge in which the group takes part, or null.</summary>
    public HandOff? HandOffOf(GroupId group) =>
        HandOffs.FirstOrDefault(handOff => handOff.SourceGroup == group || handOff.TargetGroup == group);
    /// <summary>Returns the running or recently ended range split, move or merge with this id, or null.</summary>
    public HandOff? FindHandOff(ulong id) => HandOffs.Concat(EndedHandOffs).FirstOrDefault(handOff => handOff.Id == id);
    public GroupDescriptor? Find(GroupId group) => _groupsById.GetValueOrDefault(group);
    public NodeDescriptor? Find(NodeId node) => _nodesById.GetValueOrDefault(node);
    public KeyspaceDescriptor? FindKeyspace(string name) => Keyspaces.FirstOrDefault(k => k.Name == name);
    public KeyspaceDescriptor? Find(KeyspaceId keyspace) => Keyspaces.FirstOrDefault(k => k.Id == keyspace);

    /// <summary>Whether every change since an earlier map was a step of a standby's follower.</summary>
    public bool DiffersOnlyInPosition(ClusterMap? earlier) => Role is { } role && earlier?.Role is { } before
        && role.Fence == before.Fence && role.Step - before.Step == Revision - earlier.Revision;

    /// <summary>Whether the group is reserved for one etcd keyspace, so that it takes no other ranges.</summary>
    public bool IsDedicated(GroupId group) => _dedicatedGroups.Contains(group);

    /// <summary>The changes to groups and ranges that the placement policies of the keyspaces require.</summary>
    internal GroupPolicies Policies => _policies ??= new GroupPolicies(this);

    /// <summary>The number of voters of a data group with this policy, or 0 if it is not known yet.</summary>
    internal int VotersOf(PlacementPolicy policy) => policy.Replicas > 0 ? policy.Replicas
        : Math.Max(ReplicasPerGroup, policy.Survive == SurvivalGoal.None ? 0 : PolicyRules.ReplicasToSurvive);

    /// <summary>
    /// Whether the replica's node has been removed or has lost the disk that stored the replica. Such a replica never
    /// responds again.
    /// </summary>
    internal bool IsLost(ReplicaDescriptor replica) => Find(replica.Node) is not { } node
        || replica.Id <= node.LostReplica;

    private static int Compare(RangeDescriptor range, KeyspaceId keyspace, ReadOnlySpan<byte> start)
    {
        var byKeyspace = range.Keyspace.CompareTo(keyspace);
        return byKeyspace != 0 ? byKeyspace : range.Start.Span.SequenceCompareTo(start);
    }
}

public sealed record NodeDescriptor(NodeId Id, string ClientAddress, string PeerAddress, string Zone)
{
    public NodeState State { get; init; }

    /// <summary>Whether an operator keeps leaders off the node. The node keeps its replicas and its votes.</summary>
    public bool LeadersEvicted { get; init; }

    /// <summary>The number of data groups that the node has memory for, or 0 if there is no such limit.</summary>
    public int GroupsMax { get; init; }

    /// <summary>The node's region, or empty. Zones of the same name in different regions are different zones.</summary>
    public string Region { get; init; } = "";

    /// <summary>
    /// The node's additional client ports and their etcd keyspaces, in the format of the EtcdPorts setting.
    /// </summary>
    public string EtcdPorts { get; init; } = "";

    /// <summary>
    /// The id of the data directory of a node that was added to a running cluster or replaced. Empty for an initial
    /// member.
    /// </summary>
    public ReadOnlyMemory<byte> Incarnation { get; init; }

    /// <summary>
    /// The node's replicas with ids up to this one were lost with an earlier data directory. None if the node has never
    /// lost a data directory.
    /// </summary>
    public ReplicaId LostReplica { get; init; }

    /// <summary>
    /// The id of the request with which this node replaced a lost node, or 0 for none. It identifies a retry of that
    /// request.
    /// </summary>
    public ulong ReplaceRequest { get; init; }

    /// <summary>Whether the node was added before its process started, and the process has not joined yet.</summary>
    public bool IsExpected { get; init; }

    /// <summary>
    /// Whether a recovery from quorum loss declared the node lost, and no new data directory has replaced it yet.
    /// </summary>
    public bool IsGivenUp => Incarnation.IsEmpty && LostReplica > ReplicaId.None;

    internal bool SharesMachineWith(NodeDescriptor other) =>
        HostOf(PeerAddress).SequenceEqual(HostOf(other.PeerAddress));

    /// <summary>Returns the host part of a peer address. Nodes with the same host share CPUs and disks.</summary>
    internal static string MachineOf(string peerAddress) => HostOf(peerAddress).ToString();

    private static ReadOnlySpan<char> HostOf(string address) =>
        address.AsSpan(0, Math.Max(0, address.LastIndexOf(':')));
}
/// <summary>The administrative state of a node. The numeric values are persisted.</summary>
public enum NodeState
{
    Active = 0,
    /// <summary>The node gets no new replicas, and its existing replicas are moved to other nodes.</summary>
    Draining = 1,
    /// <summary>The node is drained, and is removed from the cluster map once it has no replicas.</summary>
    Leaving = 2,
}

/// <param name="Id">The id of the group.</param>
/// <param name="Replicas">The group's replicas, copied from its Raft configuration.</param>
public sealed record GroupDescriptor(GroupId Id, IReadOnlyList<ReplicaDescriptor> Replicas)
{
    /// <summary>The target replicas of a pending membership change. Empty if no change is pending.</summary>
    public IReadOnlyList<ReplicaDescriptor> Wanted { get; init; } = [];

    /// <summary>
    /// The log index of the Raft configuration from which <see cref="Replicas"/> was copied, or 0 for the group's
    /// initial configuration.
    /// </summary>
    public ulong ConfigurationIndex { get; init; }

    /// <summary>The policy that the group's replicas and its leader follow. The meta group has none.</summary>
    public PlacementPolicy Placement { get; init; } = PlacementPolicy.None;

    /// <summary>The etcd keyspace for which the group was added, and with which it is removed, or none.</summary>
    public KeyspaceId EtcdKeyspace { get; init; }

    /// <summary>Whether the group was added for a placement policy. Once empty, it is kept for the next one.</summary>
    public bool WasAddedForPolicy { get; init; }

    internal IEnumerable<ReplicaDescriptor> Voters => Replicas.Where(replica => replica.Kind == ReplicaKind.Voter);
}

public sealed record ReplicaDescriptor(ReplicaId Id, NodeId Node, ReplicaKind Kind)
{
    /// <summary>
    /// Whether the replica was added after the group was created. Such a replica learns the membership from the leader.
    /// </summary>
    public bool Joins { get; init; }

    /// <summary>Whether this is a permanent learner of a data group. Other learners exist only during a move.</summary>
    public bool IsReadReplica { get; init; }
}

public enum ReplicaKind { Voter, Learner }
