using KvStore.Raft;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;
using KvStore.StateMachine.Standby;

namespace KvStore.StateMachine.Placement;

/// <summary>
/// Computes the next cluster map as a pure function of the current map and a command (docs/internals/membership.md).
/// Every change is idempotent, so applying it again changes nothing.
/// </summary>
internal static class ClusterMapChanges
{
    private const uint ReplicasMax = 5;

    public static MapChange Apply(ClusterMap map, ChangeClusterMap command)
    {
        if (command.ChangeCase == ChangeClusterMap.ChangeOneofCase.RaiseClusterVersion)
            return RaiseVersion(map, command.RaiseClusterVersion);
        if (!map.Supports(ClusterFeature.ChangingMap))
            return MapChange.Refused(new(RefusalCode.MapChangeBeforeVersion2, map.ClusterVersion));
        return command.ChangeCase switch
        {
            ChangeClusterMap.ChangeOneofCase.AddNode => NodeChanges.Add(map, command.AddNode),
            ChangeClusterMap.ChangeOneofCase.RemoveNode => NodeChanges.Remove(map, new NodeId(command.RemoveNode)),
            ChangeClusterMap.ChangeOneofCase.SetNodeAddresses =>
                NodeChanges.SetAddresses(map, command.SetNodeAddresses),
            ChangeClusterMap.ChangeOneofCase.SetNodeState => NodeChanges.SetState(map, command.SetNodeState),
            ChangeClusterMap.ChangeOneofCase.MoveReplica => ReplicaChanges.Move(map, command.MoveReplica),
            ChangeClusterMap.ChangeOneofCase.CopyReplicas => ReplicaChanges.Copy(map, command.CopyReplicas),
            ChangeClusterMap.ChangeOneofCase.ReplaceNode => NodeChanges.Replace(map, command.ReplaceNode),
            ChangeClusterMap.ChangeOneofCase.TakeMoveBack => ReplicaChanges.TakeBack(map, command.TakeMoveBack),
            ChangeClusterMap.ChangeOneofCase.ReseedReplica => ReplicaChanges.Reseed(map, command.ReseedReplica),
            ChangeClusterMap.ChangeOneofCase.PickVoters => ReplicaChanges.PickVoters(map, command.PickVoters),
            ChangeClusterMap.ChangeOneofCase.ReplicasPerGroup => SetReplicas(map, command.ReplicasPerGroup),
            ChangeClusterMap.ChangeOneofCase.GiveUpNodes =>
                NodeChanges.GiveUp(map, ClusterMapCodec.FromRecord(command.GiveUpNodes)),
            >= ChangeClusterMap.ChangeOneofCase.BeginHandOff and <= ChangeClusterMap.ChangeOneofCase.EndHandOff =>
                HandOffChanges.Apply(map, command),
            ChangeClusterMap.ChangeOneofCase.AdoptRanges => RangeOwnershipRepair.Apply(map, command.AdoptRanges),
            ChangeClusterMap.ChangeOneofCase.SetBalancing when map.Supports(ClusterFeature.Balancing) =>
                SetBalancing(map, (BalancingMode)command.SetBalancing),
            ChangeClusterMap.ChangeOneofCase.AddGroup when map.Supports(ClusterFeature.MovingRanges) =>
                GroupChanges.Add(map, command.AddGroup),
            ChangeClusterMap.ChangeOneofCase.RecordBackup when map.Supports(ClusterFeature.RecordedBackups) =>
                MapChange.To(map.Next(lastBackupSecond: command.RecordBackup)),
            ChangeClusterMap.ChangeOneofCase.SetNodeLocation when map.Supports(ClusterFeature.Regions) =>
                NodeChanges.SetLocation(map, command.SetNodeLocation),
            ChangeClusterMap.ChangeOneofCase.SetNodeCapacity when map.Supports(ClusterFeature.NodeCapacity) =>
                NodeChanges.SetCapacity(map, command.SetNodeCapacity),
            ChangeClusterMap.ChangeOneofCase.SetLeaderEviction when map.Supports(ClusterFeature.EvictingLeaders) =>
                NodeChanges.SetLeaderEviction(map, command.SetLeaderEviction),
            ChangeClusterMap.ChangeOneofCase.PlaceKeyspace when map.Supports(ClusterFeature.Regions) =>
                PolicyChanges.PlaceKeyspace(map, command.PlaceKeyspace),
            ChangeClusterMap.ChangeOneofCase.PlaceGroup when map.Supports(ClusterFeature.Regions) =>
                PolicyChanges.PlaceGroup(map, command.PlaceGroup),
            ChangeClusterMap.ChangeOneofCase.SetSpaceAlarm when map.Supports(ClusterFeature.SpaceAlarms) =>
                KeyspaceChanges.SetAlarm(map, command.SetSpaceAlarm),
            ChangeClusterMap.ChangeOneofCase.CreateIndex when map.Supports(ClusterFeature.Indexes) =>
                IndexCatalogChanges.Create(map, command.CreateIndex),
            ChangeClusterMap.ChangeOneofCase.SetIndexProgress when map.Supports(ClusterFeature.Indexes) =>
                IndexCatalogChanges.SetProgress(map, command.SetIndexProgress),
            ChangeClusterMap.ChangeOneofCase.SetRole when map.Supports(ClusterFeature.Standby) =>
                SetRole(map, command.SetRole),
            ChangeClusterMap.ChangeOneofCase.SpreadPrefix => SpreadPrefixChanges.Apply(map, command.SpreadPrefix),
            >= ChangeClusterMap.ChangeOneofCase.CreateKeyspace and <= ChangeClusterMap.ChangeOneofCase.ConfirmDrop =>
                KeyspaceChanges.Apply(map, command),
            _ => MapChange.Refused(new(RefusalCode.UnknownMapChange)),
        };
    }

    private static MapChange SetRole(ClusterMap map, SetClusterRole change)
    {
        if (EqualityComparer<ClusterRoleRecord>.Default.Equals(change.Next, map.Role)) return MapChange.None();
        if ((change.ExpectedFence, change.ExpectedStep) != (map.Role?.Fence ?? 0, map.Role?.Step ?? 0))
            return MapChange.Refused(new(RefusalCode.RoleChanged));
        // A follower's writes maintain no index entries, so an index must stay unbuilt until the cluster opens.
        return GroupRole.IsStandby(change.Next) && !GroupRole.IsStandby(map.Role)
            && map.Indexes.Any(index => index.State != IndexState.Dropping)
            ? MapChange.Refused(new(RefusalCode.StandbyWithIndexes)) : MapChange.To(map.Next(role: change.Next));
    }

    private static MapChange SetReplicas(ClusterMap map, uint replicas) =>
        replicas is 0 or > ReplicasMax
            ? MapChange.Refused(new(RefusalCode.ReplicationFactorOutOfRange, replicas, ReplicasMax))
            : replicas == map.ReplicasPerGroup ? MapChange.None()
            : MapChange.To(map.Next(replicasPerGroup: (int)replicas));

    private static MapChange SetBalancing(ClusterMap map, BalancingMode mode) =>
        mode is not (BalancingMode.On or BalancingMode.Paused)
            ? MapChange.Refused(new(RefusalCode.UnknownBalancingMode))
            // Ignore a request to pause if balancing is off. Otherwise a later resume would enable balancing in a
            // cluster that never had it enabled.
            : mode == map.Balancing || (mode, map.Balancing) is (BalancingMode.Paused, BalancingMode.Off)
                ? MapChange.None() : MapChange.To(map.Next(balancing: mode));

    /// <summary>
    /// Raises the cluster version. The version never decreases, because the state that newer commands have created
    /// remains.
    /// </summary>
    /// <exception cref="InvariantViolationException">This node does not support the new cluster version.</exception>
    private static MapChange RaiseVersion(ClusterMap map, uint version)
    {
        Invariant.That(version <= ClusterVersions.Newest,
            "this release supports the new cluster version (if it does not, upgrade the node)");
        return version <= map.ClusterVersion ? MapChange.None() : MapChange.To(map.Next(clusterVersion: version));
    }
}

/// <summary>The result of a command on the cluster map: a new map, no change, or an error.</summary>
/// <param name="Map">The new map, or null if nothing changes.</param>
/// <param name="Refusal">Why the change was refused, or null on success.</param>
/// <param name="Number">The id of the object that was added or already existed.</param>
internal readonly record struct MapChange(ClusterMap? Map, Refusal? Refusal, ulong Number)
{
    /// <summary>The node that was added or already existed.</summary>
    public NodeDescriptor? Node { get; init; }

    public static MapChange To(ClusterMap map, ulong number = 0) => new(map, null, number);
    public static MapChange None(ulong number = 0) => new(null, null, number);
    public static MapChange Refused(Refusal reason) => new(null, reason, 0);
}
