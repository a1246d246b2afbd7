using Google.Protobuf;
using KvStore.Raft;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Protos.State;

namespace KvStore.StateMachine.Placement;

/// <summary>Converts the cluster map to and from its protobuf form in commands and in the group state.</summary>
internal static class ClusterMapCodec
{
    private const ulong FirstRevision = 1;

    /// <summary>
    /// Builds the first map from the command. Returns null if the map would violate <see cref="ClusterMapRules"/>.
    /// </summary>
    public static ClusterMap? TryBuild(InitializeCluster command)
    {
        var ranges = command.Ranges.Select(RangeDescriptorCodec.FromRecord).ToList();
        var groups = command.Groups.Select(Group).ToList();
        var nodes = command.Nodes.Select(Node).ToList();
        var keyspaces = command.Keyspaces.Select(Keyspace).ToList();
        if (ClusterMapRules.FirstProblem(command.ClusterId.Span, nodes, groups, ranges, keyspaces) is not null)
            return null;
        return new ClusterMap(command.ClusterId.Memory, FirstRevision, command.ClusterVersion, nodes, groups, ranges,
            keyspaces)
        {
            Balancing = command.Balancing && ClusterFeature.Balancing.IsEnabledAt(command.ClusterVersion)
                ? BalancingMode.On : BalancingMode.Off,
            Role = command.Standby ? new ClusterRoleRecord { Kind = ClusterRoleKind.Standby, Fence = 1 } : null,
        };
    }

    public static ClusterMap FromRecord(ClusterMapRecord record) =>
        new(record.ClusterId.Memory, record.Revision, record.ClusterVersion, record.Nodes.Select(Node).ToList(),
            record.Groups.Select(Group).ToList(),
            record.Ranges.Select(RangeDescriptorCodec.FromRecord).ToList(), record.Keyspaces.Select(Keyspace).ToList(),
                new NodeId(record.LastNodeId), new ReplicaId(record.LastReplicaId))
        {
            ReplicasPerGroup = (int)record.ReplicasPerGroup, Recoveries = [.. record.Recoveries.Select(FromRecord)],
            HandOffs = [.. record.HandOffs.Select(HandOff.FromRecord)],
            EndedHandOffs = [.. record.EndedHandOffs.Select(HandOff.FromRecord)],
            StoredLastRange = new RangeId(record.LastRangeId),
            Floors = new CounterStartValues(record.FloorNumber, record.FloorLeaseNumber, record.FloorEtcd),
            Balancing = (BalancingMode)record.Balancing, Dropped = record.DroppedKeyspaces ?? new(),
            LastBackupSecond = record.LastBackupSecond,
            Role = record.Role,
            RemovedGroups = new([.. record.RemovedGroups.Chunk(2).Select(run => (run[0], run[1]))],
                record.LastSkippedGroupId),
        };

    /// <summary>Returns the next revision of the map, with its counter floors raised to those of a restore.</summary>
    public static ClusterMap WithFloors(ClusterMap map, StartAbove restore)
    {
        var record = ToRecord(map.Next());
        record.FloorNumber = Math.Max(record.FloorNumber, restore.Number);
        record.FloorLeaseNumber = Math.Max(record.FloorLeaseNumber, restore.LeaseNumber);
        if (!(restore.Etcd?.Revision < record.FloorEtcd?.Revision)) record.FloorEtcd = restore.Etcd;
        return FromRecord(record);
    }

    public static QuorumRecovery FromRecord(RecoveryRecord record) =>
        new([.. record.LostNodes.Select(id => new NodeId(id))], record.UnixTimeMs)
        {
            LostVoter = new ReplicaId(record.LostVoter),
        };

    public static RecoveryRecord ToRecord(QuorumRecovery mark) => new()
    {
        LostNodes = { mark.LostNodes.Select(id => id.Value) }, UnixTimeMs = mark.UnixTimeMilliseconds,
        LostVoter = mark.LostVoter.Value,
    };

    public static ClusterMapRecord ToRecord(ClusterMap map) => new()
    {
        ClusterId = ByteString.CopyFrom(map.ClusterId.Span),
        Revision = map.Revision,
        ClusterVersion = map.ClusterVersion,
        LastNodeId = map.LastNode.Value,
        LastReplicaId = map.LastReplica.Value,
        ReplicasPerGroup = (uint)map.ReplicasPerGroup,
        Nodes = { map.Nodes.Select(ToRecord) },
        Groups = { map.Groups.Select(ToRecord) },
        Ranges = { map.Ranges.Select(RangeDescriptorCodec.ToRecord) },
        Keyspaces = { map.Keyspaces.Select(ToRecord) },
        Recoveries = { map.Recoveries.Select(ToRecord) },
        HandOffs = { map.HandOffs.Select(handOff => handOff.ToRecord()) },
        EndedHandOffs = { map.EndedHandOffs.Select(handOff => handOff.ToRecord()) },
        LastRangeId = map.StoredLastRange.Value,
        FloorNumber = map.Floors.Number, FloorLeaseNumber = map.Floors.LeaseNumber, FloorEtcd = map.Floors.Etcd,
        Balancing = (uint)map.Balancing, DroppedKeyspaces = map.Dropped.Recent.Count > 0 ? map.Dropped : null,
        LastBackupSecond = map.LastBackupSecond,
        Role = map.Role,
        RemovedGroups = { map.RemovedGroups.Runs.SelectMany(run => new[] { run.First, run.Last }) },
        LastSkippedGroupId = map.RemovedGroups.LastSkipped,
    };

    public static NodeRecord ToRecord(NodeDescriptor node) =>
        new() { NodeId = node.Id.Value, ClientAddress = node.ClientAddress, PeerAddress = node.PeerAddress,
            Zone = node.Zone, State = (uint)node.State, Incarnation = ByteString.CopyFrom(node.Incarnation.Span),
            LostReplicaId = node.LostReplica.Value, Expected = node.IsExpected, ReplaceRequest = node.ReplaceRequest,
            EtcdPorts = node.EtcdPorts, Region = node.Region, GroupsMax = (uint)node.GroupsMax,
            LeadersEvicted = node.LeadersEvicted };

    public static GroupRecord ToRecord(GroupDescriptor group) => new()
    {
        GroupId = group.Id.Value, Replicas = { group.Replicas.Select(ToRecord) },
            Wanted = { group.Wanted.Select(ToRecord) }, ConfigurationIndex = group.ConfigurationIndex,
        Placement = group.Placement.ToRecord(),
        EtcdKeyspaceId = group.EtcdKeyspace.Value, AddedForPolicy = group.WasAddedForPolicy,
    };

    private static ReplicaRecord ToRecord(ReplicaDescriptor replica) =>
        new() { ReplicaId = replica.Id.Value, NodeId = replica.Node.Value,
            Learner = replica.Kind == ReplicaKind.Learner, Joins = replica.Joins, ReadReplica = replica.IsReadReplica };

    public static KeyspaceRecord ToRecord(KeyspaceDescriptor keyspace) => new()
    {
        KeyspaceId = keyspace.Id.Value, Name = keyspace.Name, SplitNever = keyspace.SplitNever,
        SplitAnywhere = keyspace.Colocation == Colocation.Anywhere, Etcd = keyspace.HasOwnGroup,
        SpreadPrefixes = { keyspace.SpreadPrefixes.Select(UnsafeByteOperations.UnsafeWrap) },
        Origin = keyspace.Origin, Quota = keyspace.Quota, Drop = keyspace.Drop,
        Placement = keyspace.Placement.ToRecord(), SpaceAlarms = { keyspace.SpaceAlarms }, Index = keyspace.Index,
    };

    private static NodeDescriptor Node(NodeRecord record) =>
        new(new NodeId(record.NodeId), record.ClientAddress, record.PeerAddress, record.Zone)
    {
        State = (NodeState)record.State, Incarnation = record.Incarnation.Memory,
        LostReplica = new ReplicaId(record.LostReplicaId), IsExpected = record.Expected,
        ReplaceRequest = record.ReplaceRequest, EtcdPorts = record.EtcdPorts, Region = record.Region,
        GroupsMax = (int)record.GroupsMax, LeadersEvicted = record.LeadersEvicted,
    };

    private static GroupDescriptor Group(GroupRecord record) =>
        new(new GroupId(record.GroupId), record.Replicas.Select(Replica).ToList())
    {
        Wanted = record.Wanted.Select(Replica).ToList(), ConfigurationIndex = record.ConfigurationIndex,
        EtcdKeyspace = new KeyspaceId(record.EtcdKeyspaceId), WasAddedForPolicy = record.AddedForPolicy,
        Placement = PlacementPolicy.FromRecord(record.Placement),
    };

    private static ReplicaDescriptor Replica(ReplicaRecord record) =>
        new(new ReplicaId(record.ReplicaId), new NodeId(record.NodeId),
            record.Learner ? ReplicaKind.Learner : ReplicaKind.Voter)
        {
            Joins = record.Joins, IsReadReplica = record.ReadReplica,
        };

    private static KeyspaceDescriptor Keyspace(KeyspaceRecord record) =>
        new(new KeyspaceId(record.KeyspaceId), record.Name,
            RangeDescriptorCodec.ColocationOf(record.SplitNever, record.SplitAnywhere))
        {
            SpreadPrefixes = [.. record.SpreadPrefixes.Select(prefix => prefix.Memory)], HasOwnGroup = record.Etcd,
            Origin = record.Origin, Quota = record.Quota, Drop = record.Drop, SpaceAlarms = [.. record.SpaceAlarms],
            Placement = PlacementPolicy.FromRecord(record.Placement), Index = record.Index,
        };
}
