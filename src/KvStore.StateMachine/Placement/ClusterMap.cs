using KvStore.Raft;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.StateMachine.Placement;

/// <summary>
/// Nodes, groups, ranges and their epochs at one revision of the map: immutable, replicated by the meta group.
/// </summary>
public sealed class ClusterMap
{
    /// <summary>More range ids than the entries that a recovery loses can have assigned. Frozen.</summary>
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
        LastNode = lastNode > NodeId.None ? lastNode : nodes.Select(n => n.Id).DefaultIfEmpty().Max();
        LastReplica = lastReplica > ReplicaId.None ? lastReplica
            : groups.SelectMany(g => g.Replicas).Select(r => r.Id).DefaultIfEmpty().Max();
    }

    /// <summary>The next revision, with what is given in the place of what this one has.</summary>
    public ClusterMap Next(
        uint? clusterVersion = null, IReadOnlyList<NodeDescriptor>? nodes = null, NodeId? lastNode = null,
        IReadOnlyList<GroupDescriptor>? groups = null, ReplicaId? lastReplica = null, int? replicasPerGroup = null,
        IReadOnlyList<RangeDescriptor>? ranges = null, RangeId? lastRange = null,
        IReadOnlyList<HandOff>? handOffs = null, IReadOnlyList<HandOff>? endedHandOffs = null,
        BalancingMode? balancing = null, ulong? lastBackupSecond = null,
        DroppedKeyspaces? dropped = null, IReadOnlyList<KeyspaceDescriptor>? keyspaces = null) =>
        new(ClusterId, Revision + 1, clusterVersion ?? ClusterVersion, nodes ?? Nodes, groups ?? Groups,
            ranges ?? Ranges, keyspaces ?? Keyspaces, lastNode ?? LastNode, lastReplica ?? LastReplica)
        {
            ReplicasPerGroup = replicasPerGroup ?? ReplicasPerGroup, Recoveries = Recoveries,
            HandOffs = handOffs ?? HandOffs, EndedHandOffs = endedHandOffs ?? EndedHandOffs, Floors = Floors,
            StoredLastRange = lastRange ?? (ranges is null ? StoredLastRange : LastRange),
            Balancing = balancing ?? Balancing, Dropped = dropped ?? Dropped,
            LastBackupSecond = lastBackupSecond ?? LastBackupSecond,
        };

    /// <summary>The first map of the next epoch. It skips revisions, which lost nodes may have shown clients.</summary>
    internal ClusterMap After(RecoveryMark recovery, ulong revisionsSkipped) =>
        new(ClusterId, Revision + revisionsSkipped, ClusterVersion, Nodes, Groups, Ranges, Keyspaces, LastNode,
            LastReplica)
        {
            ReplicasPerGroup = ReplicasPerGroup, Recoveries = [.. Recoveries, recovery],
            HandOffs = HandOffs, EndedHandOffs = EndedHandOffs, Floors = Floors, Balancing = Balancing,
            Dropped = Dropped, LastBackupSecond = LastBackupSecond,
            StoredLastRange = ClusterVersion < ClusterVersions.MovingRanges
                ? StoredLastRange : new RangeId(LastRange.Value + RangeIdsSkipped),
        };

    public ReadOnlyMemory<byte> ClusterId { get; }
    public ulong Revision { get; }
    public uint ClusterVersion { get; }
    /// <summary>The greatest id that a node ever had: ids are never used again.</summary>
    public NodeId LastNode { get; }
    /// <summary>The greatest id that a replica of any group ever had, wanted ones included.</summary>
    public ReplicaId LastReplica { get; }
    /// <summary>
    /// What groups with data are to have, however many nodes there are; 0 in a cluster whose members never changed.
    /// </summary>
    public int ReplicasPerGroup { get; init; }
    /// <summary>Whether the cluster adds groups and moves ranges by itself.</summary>
    public BalancingMode Balancing { get; init; }
    /// <summary>The Unix second at which the newest full backup of all keyspaces completed, or zero.</summary>
    public ulong LastBackupSecond { get; init; }
    /// <summary>Each time that a quorum was lost for good, oldest first. Their number is the cluster's epoch.</summary>
    public IReadOnlyList<RecoveryMark> Recoveries { get; init; } = [];
    /// <summary>The hand-offs that have not ended, in order of id. A group takes part in at most one.</summary>
    public IReadOnlyList<HandOff> HandOffs { get; init; } = [];
    /// <summary>The most recently ended hand-offs, oldest first, so that callers can learn their outcome.</summary>
    public IReadOnlyList<HandOff> EndedHandOffs { get; init; } = [];
    /// <summary>The greatest id that a range ever had or was promised. Ids are never reused.</summary>
    public RangeId LastRange =>
        new(Math.Max(StoredLastRange.Value, Ranges.Select(range => range.Id.Value).DefaultIfEmpty().Max()));
    /// <summary>Zero until the ranges change for the first time, so that older maps keep their encoding.</summary>
    internal RangeId StoredLastRange { get; init; }
    /// <summary>Zero unless a backup was restored into the cluster.</summary>
    internal CounterFloors Floors { get; init; }
    /// <summary>The keyspaces that were dropped. The message must not be modified.</summary>
    internal DroppedKeyspaces Dropped { get; init; } = new();
    /// <summary>By node id.</summary>
    public IReadOnlyList<NodeDescriptor> Nodes { get; }
    /// <summary>By group id.</summary>
    public IReadOnlyList<GroupDescriptor> Groups { get; }
    /// <summary>By (keyspace, start): every keyspace is covered without gap or overlap.</summary>
    public IReadOnlyList<RangeDescriptor> Ranges { get; }
    /// <summary>By keyspace id.</summary>
    public IReadOnlyList<KeyspaceDescriptor> Keyspaces { get; }

    /// <summary>The range that holds a key; null for an unknown keyspace.</summary>
    public RangeDescriptor? Resolve(KeyspaceId keyspace, ReadOnlySpan<byte> key)
    {
        // The last range that starts at or before the key.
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
    /// <summary>The hand-off in which the group takes part, or null.</summary>
    public HandOff? HandOffOf(GroupId group) =>
        HandOffs.FirstOrDefault(handOff => handOff.SourceGroup == group || handOff.TargetGroup == group);
    /// <summary>The running or recently ended hand-off with this id, or null.</summary>
    public HandOff? FindHandOff(ulong id) => HandOffs.Concat(EndedHandOffs).FirstOrDefault(handOff => handOff.Id == id);
    public GroupDescriptor? Find(GroupId group) => _groupsById.GetValueOrDefault(group);
    public NodeDescriptor? Find(NodeId node) => _nodesById.GetValueOrDefault(node);
    public KeyspaceDescriptor? FindKeyspace(string name) => Keyspaces.FirstOrDefault(k => k.Name == name);
    public KeyspaceDescriptor? Find(KeyspaceId keyspace) => Keyspaces.FirstOrDefault(k => k.Id == keyspace);

    /// <summary>Whether the group is reserved for one etcd keyspace, so that it takes no other ranges.</summary>
    public bool IsDedicated(GroupId group) => _dedicatedGroups.Contains(group);

    /// <summary>Which groups and ranges must change to follow the placement policies of the keyspaces.</summary>
    internal GroupPolicies Policies => _policies ??= new GroupPolicies(this);

    /// <summary>The number of voters of a data group with this policy, or 0 if it is not known yet.</summary>
    internal int VotersOf(PlacementPolicy policy) => policy.Replicas > 0 ? policy.Replicas
        : Math.Max(ReplicasPerGroup, policy.Survive == SurvivalGoal.None ? 0 : PolicyRules.ReplicasToSurvive);

    /// <summary>Its node has lost the disk that it was on: it never speaks again.</summary>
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

    /// <summary>The node's region, or empty. Zones of the same name in different regions are different zones.</summary>
    public string Region { get; init; } = "";

    /// <summary>The node's further client ports with their etcd keyspaces, in the form of its setting.</summary>
    public string EtcdPorts { get; init; } = "";

    /// <summary>Of a node that was added to a running cluster, or replaced; empty for a founder.</summary>
    public ReadOnlyMemory<byte> Incarnation { get; init; }

    /// <summary>Its replicas up to this one were lost with an earlier machine; none: it had none.</summary>
    public ReplicaId LostReplica { get; init; }

    /// <summary>The request by which it got the place of a lost one, which may be repeated; 0: none.</summary>
    public ulong ReplaceRequest { get; init; }

    /// <summary>It was added before its process ran, and that has not asked for its place yet.</summary>
    public bool IsExpected { get; init; }

    /// <summary>It was lost with a quorum, and no directory has its place.</summary>
    public bool IsGivenUp => Incarnation.IsEmpty && LostReplica > ReplicaId.None;

    internal bool SharesMachineWith(NodeDescriptor other) => MachineOf(PeerAddress) == MachineOf(other.PeerAddress);

    /// <summary>What stands before the port: nodes with the same one share processors and disks.</summary>
    internal static string MachineOf(string peerAddress) => peerAddress[..peerAddress.LastIndexOf(':')];
}
/// <summary>Persisted numbers.</summary>
public enum NodeState
{
    Active = 0,
    /// <summary>It gets no new replicas, and those that it has are moved away.</summary>
    Draining = 1,
    /// <summary>As draining, and when it holds nothing any more it is taken out of the map.</summary>
    Leaving = 2,
}

/// <param name="Id">Whose they are.</param>
/// <param name="Replicas">A copy of what the group's own Raft configuration says.</param>
public sealed record GroupDescriptor(GroupId Id, IReadOnlyList<ReplicaDescriptor> Replicas)
{
    /// <summary>The members that the group is to have; empty when nothing is to change.</summary>
    public IReadOnlyList<ReplicaDescriptor> Wanted { get; init; } = [];

    /// <summary>
    /// The log index of the configuration that <see cref="Replicas"/> is a copy of; 0: the group's first one.
    /// </summary>
    public ulong ConfigurationIndex { get; init; }

    /// <summary>The policy that the group's replicas and its leader follow. The meta group has none.</summary>
    public PlacementPolicy Placement { get; init; } = PlacementPolicy.None;

    internal IEnumerable<ReplicaDescriptor> Voters => Replicas.Where(replica => replica.Kind == ReplicaKind.Voter);
}

public sealed record ReplicaDescriptor(ReplicaId Id, NodeId Node, ReplicaKind Kind)
{
    /// <summary>It was not there when the group was founded, and learns the members from the leader.</summary>
    public bool Joins { get; init; }

    /// <summary>Whether this is a permanent learner of a data group. Other learners exist only during a move.</summary>
    public bool IsReadReplica { get; init; }
}

public enum ReplicaKind { Voter, Learner }
