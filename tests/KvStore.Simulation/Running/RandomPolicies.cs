using KvStore.Raft;
using KvStore.Simulation.World;
using KvStore.StateMachine;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Simulation.Running;

/// <summary>
/// Changes placement policies while faults are injected, and checks afterwards that the replicas satisfy the final
/// policies. The check has its own implementation of the rules, and also requires the server's verdict to agree.
/// </summary>
internal sealed class RandomPolicies
{
    private static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(5);

    private readonly SimulationRun _run;
    private readonly RegionLayout _regions;
    private readonly VirtualRandom _random;

    /// <summary>
    /// Assigns regions and zones to the nodes, so it must run before they start. Half of the seeds put three nodes in
    /// the first region.
    /// </summary>
    public RandomPolicies(SimulationRun run)
    {
        (_run, _regions) = (run, run.Cluster.Network.Regions!);
        _random = VirtualRandom.Stream(run.Seed, "policies");
        if (_random.Chance(50))
            foreach (var (index, node) in run.Cluster.Nodes.Index())
                _regions.Place(node.Id, _regions.Names[Math.Max(0, index - 2)]);
        var configure = run.Cluster.Configure!;
        run.Cluster.Configure = options => configure(options) with
        {
            // The faults abort many hand-offs. A short backoff lets the retries finish within the liveness phase.
            BalancingPolicy = new() { Backoff = TimeSpan.FromMilliseconds(100) },
            Founders =
            [
                .. options.Founders.Select(founder =>
                    founder with { Region = _regions.RegionOf(founder.Id), Zone = $"z{founder.Id}" }),
            ],
        };
    }

    private ClusterMap Map => _run.Operator.Map;

    public async Task RunAsync()
    {
        do
        {
            var keyspace = _random.Chance(75) ? KeyspaceId.Default : KeyspaceId.System;
            var change = NextLocation() ?? new ChangeClusterMap
            {
                PlaceKeyspace = new() { Id = keyspace.Value, Placement = Pick().ToRecord() },
            };
            await _run.Operator.UntilAsync($"{change}", () => IsAppliedOrRefused(change), () => change);
            _run.Count("placement policies requested");
        }
        while (await _run.Operator.PauseAsync(PauseMax));
    }

    /// <summary>
    /// Waits until the replicas satisfy all placement policies. It skips the check if a node has corrupt files, because
    /// that node never returns and a policy may need it.
    /// </summary>
    public void WaitUntilMet()
    {
        if (_run.IsHalted || _run.Cluster.Nodes.Any(_run.Machines.IsCorrupt)) return;
        new Recovery(_run).Wait(() => !Differences().Any(), () => string.Join("; ", Differences()));
        _run.Count("placement policies met", Map.Keyspaces.Count(IsPossible));
    }

    private bool IsAppliedOrRefused(ChangeClusterMap change) =>
        PolicyRules.Refusal(Map, change) is not null || ClusterMapChanges.Apply(Map, change).Map is null;

    /// <summary>
    /// Returns a change that assigns a region and a zone to a node that has joined without them, or null if every node
    /// has a region.
    /// </summary>
    private ChangeClusterMap? NextLocation() => Map.Nodes.FirstOrDefault(node => node.Region == "") is { Id: var id }
        ? new() { SetNodeLocation = new() { NodeId = id.Value, Region = _regions.RegionOf(id), Zone = $"z{id}" } }
        : null;

    /// <summary>
    /// Picks a random placement policy. Every policy has at least three voters, because faults destroy whole replicas.
    /// </summary>
    private PlacementPolicy Pick()
    {
        if (_random.Chance(10)) return PlacementPolicy.None;
        var survive = (SurvivalGoal)_random.Next(3);
        var regions = _regions.Names.OrderBy(_ => _random.Next()).ToList();
        return new PlacementPolicy
        {
            Survive = survive, Replicas = _random.Pick([0, 0, 3, 4, 5]),
            LeaderRegions = survive == SurvivalGoal.Zone ? [_regions.Names[0]] : regions[.._random.Next(3)],
            ReadRegions = [.. _regions.Names.Where(_ => _random.Chance(50))],
        };
    }

    /// <summary>
    /// Whether the keyspace has a placement policy that the current nodes can satisfy. A concurrent drain or the
    /// removal of a node can make a policy unsatisfiable.
    /// </summary>
    private bool IsPossible(KeyspaceDescriptor keyspace) =>
        !keyspace.Placement.IsNone && PolicyRules.Shortage(Map, keyspace.Placement, PolicyRules.Hosts(Map)) is null;

    private IEnumerable<string> Differences()
    {
        var map = Map;
        foreach (var keyspace in map.Keyspaces.Where(IsPossible))
        {
            if (PolicyViolations.Of(map, keyspace, id => _run.Cluster.LeaderOf(id)?.Id ?? NodeId.None) is { } violation)
                yield return $"{keyspace.Name}: {violation}";
            foreach (var range in map.Ranges.Where(range => range.Keyspace == keyspace.Id))
                if (!Follows(map, map.Find(range.Group)!, keyspace.Placement))
                    yield return $"group {range.Group} does not follow {keyspace.Placement.ToRecord()}";
        }
    }

    private bool Follows(ClusterMap map, GroupDescriptor group, PlacementPolicy policy)
    {
        var voters = group.Voters.Select(voter => _regions.RegionOf(voter.Node)).ToList();
        var learners = group.Replicas.Except(group.Voters).Select(learner => _regions.RegionOf(learner.Node));
        var meta = map.Find(GroupId.Meta)!.Voters.Select(voter => _regions.RegionOf(voter.Node)).ToList();
        return voters.Count == (policy.Replicas > 0 ? policy.Replicas : map.ReplicasPerGroup)
            && learners.Order().SequenceEqual(policy.ReadRegions.Except(voters).Order())
            && (policy.LeaderRegions is not [var first, ..]
                || (_run.Cluster.LeaderOf(group.Id) is { } leader && _regions.RegionOf(leader.Id) == first))
            && policy.Survive switch
            {
                SurvivalGoal.Zone => voters.TrueForAll(region => region == policy.LeaderRegions[0]),
                SurvivalGoal.Region => SurvivesRegion(voters) && SurvivesRegion(meta),
                _ => true,
            };
    }

    private bool SurvivesRegion(List<string> voters) =>
        _regions.Names.All(lost => voters.Count(region => region != lost) > voters.Count / 2);
}
