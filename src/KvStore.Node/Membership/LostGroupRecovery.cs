using KvStore.Node.Calls;
using KvStore.Node.Consensus;
using KvStore.Node.Writes;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.HandOffs;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Membership;

/// <summary>Creates a replica that can take over a group that has lost all its voters.</summary>
/// <remarks>
/// The group must exist again, because lease ids, commit records and range moves refer to it, and because the other
/// groups wait for it when they reconcile after a recovery. This class uses only commands of the minimum cluster
/// version, because a cluster cannot be upgraded further while one of its nodes is lost.
/// <para>
/// The replica's first entries recreate the group's abandoned ranges above the lost revisions. A range that is still
/// arriving is left to its hand-off, whose source may have the keys.
/// </para>
/// </remarks>
internal static class LostGroupRecovery
{
    /// <summary>
    /// Whether the group may be recreated empty: it has no voter left, and each of its keyspaces was either given up by
    /// the operator, is being dropped, or is an index, which the recovery rebuilds.
    /// </summary>
    public static bool CanRestart(ClusterMap map, GroupId id, QuorumRecovery recovery,
        IReadOnlyCollection<string> abandoned) =>
        id != GroupId.Meta && map.Find(id) is { } group
        && group.Replicas.All(replica => replica.Kind == ReplicaKind.Learner || IsLost(replica, map, recovery))
        && KeyspacesOf(map, id).All(keyspace =>
            keyspace.Drop is not null || keyspace.Id.IsIndex || abandoned.Contains(keyspace.Name));

    /// <summary>
    /// Makes the map list a learner of the group on this node, and returns its id. Every step can be repeated.
    /// </summary>
    /// <exception cref="NodeException">The meta group has refused a step or has not answered.</exception>
    public static async Task<ReplicaId> AddLearnerAsync(NodeId self, WritePath writes, ClusterMap map, GroupId id,
        QuorumRecovery recovery, MonotonicTime deadline)
    {
        var group = map.Find(id)!;
        // Only the replica with the highest id may take over. Otherwise two recovery commands could start two
        // independent groups with the same group id.
        var newest = group.Replicas.Concat(group.Wanted).Where(replica => !IsLost(replica, map, recovery))
            .MaxBy(replica => replica.Id);
        if (newest is not null && newest.Node != self)
            throw new NodeException(NodeErrorCode.FailedPrecondition,
                $"node {newest.Node} has the newest replica of the group and must take it over");
        var wasReplaced = group.Voters.Any(voter => !recovery.LostNodes.Contains(voter.Node));
        var mark = wasReplaced ? recovery with { LostVoter = group.Voters.Max(voter => voter.Id) } : recovery;
        await ChangeMapAsync(ForcedReconfiguration.MarkOf(mark).ChangeClusterMap);
        // Abort a range move that is still copying, because the new replica cannot continue the copy that the lost
        // replicas began.
        if (map.HandOffOf(id) is { Phase: HandOffPhase.Copying } handOff)
            await ChangeMapAsync(HandOffSteps.Abort(handOff, $"group {id} was lost").ChangeClusterMap).AfterEffect();
        var own = newest?.Id ?? new ReplicaId(
            await ChangeMapAsync(new() { MoveReplica = new() { GroupId = id.Value, ToNode = self.Value } })
                .AfterEffect());
        if (group.Replicas.Any(replica => replica.Id == own)) return own;
        // Record the new replica as a survivor. Its log has lower indexes than the lost log, so the map would otherwise
        // reject its membership reports (see ReplicaChanges.IsRecovered).
        var members = new CopyReplicas
        {
            GroupId = id.Value, ConfigurationIndex = group.ConfigurationIndex + 1, Learners = { own.Value },
            Voters = { group.Replicas.Where(each => each.Kind == ReplicaKind.Voter).Select(each => each.Id.Value) },
        };
        await ChangeMapAsync(new() { CopyReplicas = members }).AfterEffect();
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
                        ? NodeError.OfRefusal(NodeErrorCode.FailedPrecondition, result, "the change was refused")
                        : new NodeError(NodeErrorCode.Unavailable, $"{error.Message}; try again")
                        {
                            OutcomeUnknown = error.OutcomeUnknown,
                        }));
                });
            return done.Task;
        }
    }

    private static IEnumerable<KeyspaceDescriptor> KeyspacesOf(ClusterMap map, GroupId id) =>
        map.Ranges.Where(range => range.Group == id).Select(range => map.Find(range.Keyspace)!).Distinct();

    private static bool IsLost(ReplicaDescriptor replica, ClusterMap map, QuorumRecovery recovery) =>
        map.IsLost(replica) || recovery.LostNodes.Contains(replica.Node);
}
