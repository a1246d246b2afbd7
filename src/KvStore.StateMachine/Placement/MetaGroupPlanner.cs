using KvStore.Raft;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.StateMachine.Placement;

/// <summary>
/// Plans the next membership change of the meta group. The meta group has a replica on every node, through which the
/// node receives the cluster map. At most <see cref="VotersMax"/> replicas vote, because more voters would slow down
/// each change of the map without making it safer.
/// </summary>
internal static class MetaGroupPlanner
{
    public const int VotersMax = 5;

    /// <returns>The next change, or null if none is needed now.</returns>
    public static ChangeClusterMap? Of(ClusterMap map, NodeLiveness silence)
    {
        var meta = map.Find(GroupId.Meta)!;
        if (meta.Wanted.Count > 0) return null;
        if (meta.Replicas.FirstOrDefault(map.IsLost) is { } lost)
            return new ChangeClusterMap { MoveReplica = ReplicaTargets.MoveLost(map, meta, lost) };
        if (map.Nodes.FirstOrDefault(node => node is { State: not NodeState.Leaving, IsExpected: false }
            && meta.Replicas.All(replica => replica.Node != node.Id)) is { } without)
            return new ChangeClusterMap { MoveReplica = new() { GroupId = meta.Id.Value, ToNode = without.Id.Value } };
        var goal = MetaVoters.Of(map, node => silence.Of(node) >= silence.ReplaceAfter);
        return (goal is null ? PickVoters(meta, silence) : goal.Pick(meta, silence)) is { } voters
            ? new ChangeClusterMap { PickVoters = new PickVoters { GroupId = meta.Id.Value,
                Voters = { voters.Select(voter => voter.Id.Value) } } }
            : null;
    }

    /// <summary>
    /// Returns the voters after adding one, removing one, or replacing a voter that has been unresponsive for too long.
    /// Returns null if the voters should not change.
    /// </summary>
    private static IEnumerable<ReplicaDescriptor>? PickVoters(GroupDescriptor meta, NodeLiveness silence)
    {
        var voters = meta.Replicas.Where(replica => replica.Kind == ReplicaKind.Voter).ToList();
        var dead = voters.Find(voter => silence.Of(voter.Node) >= silence.ReplaceAfter);
        if (voters.Count > VotersMax) return voters.Where(voter => voter != (dead ?? voters[^1]));
        if (meta.Replicas.FirstOrDefault(
            replica => replica.Kind == ReplicaKind.Learner && silence.IsLive(replica.Node)) is not { } next)
            return null;
        return voters.Count < VotersMax ? voters.Append(next)
            : dead is not null ? voters.Where(voter => voter != dead).Append(next) : null;
    }
}
