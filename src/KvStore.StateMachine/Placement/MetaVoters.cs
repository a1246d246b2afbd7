using KvStore.Raft;

namespace KvStore.StateMachine.Placement;

/// <summary>
/// Chooses the voters of the meta group so that it meets the strongest survival goal of any keyspace. It has five
/// voters if the nodes allow that under the goal, and otherwise three.
/// </summary>
internal sealed class MetaVoters
{
    private readonly VoterLayout _layout;
    private readonly List<NodeId> _candidates;

    private MetaVoters(VoterLayout layout, List<NodeId> candidates) => (_layout, _candidates) = (layout, candidates);

    public int Count => _layout.Count;

    /// <summary>Returns null if no keyspace has a survival goal, or if the nodes cannot meet it.</summary>
    /// <param name="map">The newest cluster map.</param>
    /// <param name="isDead">Whether a node has been unresponsive for so long that it should lose its vote.</param>
    public static MetaVoters? Of(ClusterMap map, Func<NodeId, bool> isDead)
    {
        var strongest = map.Keyspaces.Select(keyspace => keyspace.Placement).MaxBy(policy => policy.Survive);
        if (strongest is not { Survive: not SurvivalGoal.None }) return null;
        // The voters are not confined to the leader region, because other keyspaces may have to survive the loss of
        // that region.
        var goal = new PlacementPolicy
        {
            Survive = strongest.Survive, LeaderRegions = [.. strongest.LeaderRegions.Take(1)],
        };
        var candidates = map.Find(GroupId.Meta)!.Replicas.Where(replica => !map.IsLost(replica))
            .Select(replica => replica.Node)
            .Where(node => map.Find(node)!.State != NodeState.Leaving && !isDead(node)).ToList();
        return new[] { MetaGroupPlanner.VotersMax, PolicyRules.ReplicasToSurvive }
            .Select(count => new VoterLayout(map, goal, count))
            .Where(layout => candidates.Count >= layout.Count && layout.BreachOf(layout.Choose(candidates)) is null)
            .Select(layout => new MetaVoters(layout, candidates)).FirstOrDefault();
    }

    /// <summary>Returns the voters after one promotion, demotion or exchange, or null if none is due.</summary>
    public IEnumerable<ReplicaDescriptor>? Pick(GroupDescriptor meta, NodeLiveness silence)
    {
        var voters = meta.Voters.ToList();
        if (voters.Count < Count) return Best(voters) is { } added ? voters.Append(added) : null;
        foreach (var leaving in voters.OrderBy(voter => _candidates.Contains(voter.Node))
            .ThenByDescending(voter => CostOf(voter, voters)).ThenBy(voter => silence.IsLive(voter.Node)))
        {
            var staying = voters.FindAll(voter => voter != leaving);
            var areAllLive = staying.TrueForAll(voter => silence.IsLive(voter.Node));
            if (voters.Count > Count) return areAllLive ? staying : null;
            if ((areAllLive || !silence.IsLive(leaving.Node)) && Best(staying) is { } next
                && (!_candidates.Contains(leaving.Node)
                    || CostOf(next, staying).CompareTo(CostOf(leaving, staying)) < 0))
                return staying.Append(next);
        }
        return null;

        ReplicaDescriptor? Best(List<ReplicaDescriptor> others) => meta.Replicas
            .Where(replica => replica.Kind == ReplicaKind.Learner && _candidates.Contains(replica.Node)
                && silence.IsLive(replica.Node))
            .MinBy(replica => CostOf(replica, others));
    }

    private (int, bool, int, int, int) CostOf(ReplicaDescriptor replica, List<ReplicaDescriptor> voters) =>
        _layout.CostOf(replica.Node, voters.Where(voter => voter != replica).Select(voter => voter.Node));
}
