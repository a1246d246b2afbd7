using KvStore.Node.Calls;
using KvStore.Node.Consensus;
using KvStore.Node.Writes;
using KvStore.Raft;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.HandOffs;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Membership;

/// <summary>
/// Creates a replica that can take over a group that has lost all its voters. The group must exist again, because lease
/// ids, commit records and hand-offs refer to it, and the other groups wait for it when they reconcile. While a node is
/// lost, only commands of cluster version 3 are used, because such a cluster cannot be upgraded.
/// </summary>
internal static class LostGroupRecovery
{
    /// <summary>Whether the group has no voter left, and only keyspaces that are abandoned or being dropped.</summary>
    public static bool CanRestart(ClusterMap map, GroupId id, QuorumRecovery recovery,
        IReadOnlyCollection<string> abandoned) =>
        map.Supports(ClusterFeature.Reconciling) && id != GroupId.Meta && map.Find(id) is { } group
        && group.Replicas.All(replica => replica.Kind == ReplicaKind.Learner || IsLost(replica, map, recovery))
        && KeyspacesOf(map, id).All(keyspace => keyspace.Drop is not null || abandoned.Contains(keyspace.Name));

    /// <summary>
    /// Makes the map list a learner of the group on this node, and returns its id. Every step can be repeated.
    /// </summary>
    /// <exception cref="NodeException">The meta group has refused a step or has not answered.</exception>
    public static async Task<ReplicaId> AddLearnerAsync(NodeId self, WritePath writes, ClusterMap map, GroupId id,
        QuorumRecovery recovery, MonotonicTime deadline)
    {
        var group = map.Find(id)!;
        // Only the newest replica may take over. Otherwise two commands could start two groups under one id.
        var newest = group.Replicas.Concat(group.Wanted).Where(replica => !IsLost(replica, map, recovery))
            .MaxBy(replica => replica.Id);
        if (newest is not null && newest.Node != self)
            throw new NodeException(new NodeError(NodeErrorCode.FailedPrecondition,
                $"node {newest.Node} has the newest replica of the group and must take it over"));
        if (recovery.LostNodes.Count == 0) map.Require(ClusterFeature.RecoveryAfterReplacement);
        var wasReplaced = group.Voters.Any(voter => !recovery.LostNodes.Contains(voter.Node));
        var mark = wasReplaced ? recovery with { LostVoter = group.Voters.Max(voter => voter.Id) } : recovery;
        await ChangeMapAsync(ForcedReconfiguration.MarkOf(mark).ChangeClusterMap);
        // The new replica cannot continue a copy that the lost replicas have begun.
        if (map.HandOffOf(id) is { Phase: HandOffPhase.Copying } handOff)
            await ChangeMapAsync(HandOffSteps.Abort(handOff, $"group {id} was lost").ChangeClusterMap);
        var own = newest?.Id ?? new ReplicaId(
            await ChangeMapAsync(new() { MoveReplica = new() { GroupId = id.Value, ToNode = self.Value } }));
        if (group.Replicas.Any(replica => replica.Id == own)) return own;
        // The new log has lower indexes than the lost one. The map accepts a report from it only if it lists the
        // replica as a survivor (ReplicaChanges.IsRecovered).
        var members = new CopyReplicas
        {
            GroupId = id.Value, ConfigurationIndex = group.ConfigurationIndex + 1, Learners = { own.Value },
            Voters = { group.Replicas.Where(each => each.Kind == ReplicaKind.Voter).Select(each => each.Id.Value) },
        };
        await ChangeMapAsync(new() { CopyReplicas = members });
        return own;

        Task<ulong> ChangeMapAsync(ChangeClusterMap change)
        {
            var done = new TaskCompletionSource<ulong>(TaskCreationOptions.RunContinuationsAsynchronously);
            writes.Propose(GroupId.Meta, new GroupCommand { ChangeClusterMap = change }, deadline,
                CallRetry.WhenRefused,
                (_, result, error) =>
                {
                    if (error is null && result.Status == CommandStatus.Ok) done.SetResult(result.Id);
                    else done.SetException(new NodeException(error is null
                        ? new(NodeErrorCode.FailedPrecondition, result.DescribeRefusal())
                        : new NodeError(NodeErrorCode.Unavailable, $"{error.Message}; try again")));
                });
            return done.Task;
        }
    }

    private static IEnumerable<KeyspaceDescriptor> KeyspacesOf(ClusterMap map, GroupId id) =>
        map.Ranges.Where(range => range.Group == id).Select(range => map.Find(range.Keyspace)!).Distinct();

    private static bool IsLost(ReplicaDescriptor replica, ClusterMap map, QuorumRecovery recovery) =>
        map.IsLost(replica) || recovery.LostNodes.Contains(replica.Node);
}
