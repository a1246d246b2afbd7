using KvStore.Node;
using KvStore.Raft;
using KvStore.Simulation.World;
using KvStore.StateMachine;
using KvStore.StateMachine.Placement;

namespace KvStore.Simulation.Running;

/// <summary>
/// The liveness phase that follows the faults. First, only a majority of the nodes is healed, and it must elect
/// leaders, commit and converge. Then the other nodes are restarted and reconnected, and must catch up.
/// </summary>
internal sealed class Recovery(SimulationRun run)
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(30);

    private static readonly TimeSpan Look = TimeSpan.FromMilliseconds(20);

    private readonly VirtualRandom _random = VirtualRandom.Stream(run.Seed, "recovery");

    public void Run()
    {
        if (run.IsHalted) return;
        var cluster = run.Cluster;
        cluster.Network.Heal();
        foreach (var node in cluster.Nodes) Cure(node);
        Wait(() => run.Operator.Unfinished.Count == 0,
            () => $"{string.Join(", ", run.Operator.Unfinished)}; {DescribeMembers()}");
        var healed = PickMajority();
        cluster.Trace.Line(() => $"nodes {string.Join(", ", healed.Select(node => node.Id))} are healed");
        foreach (var node in cluster.Nodes.Except(healed))
        {
            if (_random.Chance(50) && node.IsUp) run.Machines.CutPower(node);
            // A stopped node is isolated too, because the delayed end of a fault may restart it.
            cluster.Network.Isolate(node.Id, cluster.Nodes.Where(other => other != node).Select(other => other.Id));
        }
        WaitUntilWhole(healed);
        cluster.Network.Heal();
        foreach (var node in cluster.Nodes) run.Machines.Start(node);
        var all = cluster.Nodes.Where(node => !run.Machines.IsCorrupt(node)).ToList();
        cluster.Trace.Line(() => "all nodes are healed");
        WaitUntilWhole(all);
        run.WaitForClients();
    }

    private void Cure(VirtualNode node)
    {
        node.Workers.Stalled = null;
        node.Disk.StopAtOperation = 0;
        node.PauseInside(0, TimeSpan.Zero);
        node.Clock.SetRate(NodeClock.TrueRate);
        run.Machines.Start(node);
    }

    /// <summary>
    /// Picks a majority of the nodes that also contains a majority of each group's replicas. Nodes with corrupt files
    /// are never picked.
    /// </summary>
    private List<VirtualNode> PickMajority()
    {
        var healthy = run.Cluster.Nodes.Where(node => !run.Machines.IsCorrupt(node)).ToList();
        // While replicas move, the cluster map may not show a group's actual members, so all healthy nodes are needed.
        if (run.Shape.HasSpareNodes) return healthy;
        for (var i = healthy.Count - 1; i > 0; i--)
        {
            var j = _random.Next(i + 1);
            (healthy[i], healthy[j]) = (healthy[j], healthy[i]);
        }
        var size = run.Cluster.Nodes.Count / 2 + 1;
        while (size < healthy.Count && !HoldsMajorities(healthy[..size])) size++;
        return healthy[..Math.Min(size, healthy.Count)];
    }

    /// <summary>A rebuilt replica may still be a learner, so a majority is needed both with and without it.</summary>
    private bool HoldsMajorities(List<VirtualNode> nodes)
    {
        return run.KnownMap is not { } map
            || map.Groups.All(group => HoldsMajority(group.Replicas) && HoldsMajority(group.Voters));

        bool HoldsMajority(IEnumerable<ReplicaDescriptor> replicas) =>
            replicas.Count(replica => nodes.Any(node => node.Id == replica.Node)) > replicas.Count() / 2;
    }

    private void WaitUntilWhole(List<VirtualNode> nodes)
    {
        WaitUntilReady(nodes);
        if (run.IsHalted) return;
        // Wait for replica moves only if they can finish. Without spare nodes, a replica on a corrupt node stays in its
        // group forever.
        if (nodes.Count == run.Cluster.Nodes.Count || run.Shape.HasSpareNodes)
            Wait(() => nodes.All(HasSettled), DescribeMembers);
        foreach (var range in run.Cluster.Map.Ranges.Where(range => !range.Keyspace.IsIndex).ToList()) Commit(range);
        foreach (var group in run.Cluster.Map.Groups) Converge(group.Id, nodes);
    }

    private string DescribeMembers() => string.Join("; ", run.Operator.Map.Groups.Select(
        group => $"group {group.Id}: {Describe(group.Replicas)}, wanted: {Describe(group.Wanted)}"));

    private static string Describe(IEnumerable<ReplicaDescriptor> replicas) =>
        string.Join(", ", replicas.Select(replica => $"{replica.Kind} {replica.Id} on {replica.Node}"));

    /// <summary>
    /// Whether the node's map has no pending replica change, and the node has all replicas that the map assigns to it.
    /// </summary>
    private bool HasSettled(VirtualNode node) =>
        node.IsUp && node.Node.Map is { } map
        && map.Revision == run.Cluster.Up.Max(other => other.Node.Map?.Revision ?? 0)
        && MapChangePlanner.Of(map, Silence) is null
        && map.Groups.All(
            group => group.Wanted.Count == 0 && !group.Replicas.Any(map.IsLost)
            && (group.Id == GroupId.Meta
                || group.Replicas.All(replica => replica.Kind == ReplicaKind.Voter || replica.IsReadReplica))
            && group.Replicas.Any(replica => replica.Node == node.Id) == node.Node.Status()
            .Replicas.Any(replica => replica.Group == group.Id));

    private NodeLiveness Silence => new(
        id => run.Machines.IsCorrupt(run.Cluster.MachineOf(id)) ? TimeSpan.MaxValue : TimeSpan.Zero,
        TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(1));

    public void WaitUntilReady(IReadOnlyList<VirtualNode> nodes) =>
        Wait(() => nodes.All(node => node.IsUp && node.Node.NotReadyReason is null),
        () => string.Join("; ",
            nodes.Select(node => $"node {node.Id}: {(node.IsUp ? node.Node.NotReadyReason ?? "ready" : "down")}")));

    /// <summary>Retries a write to the range until it commits.</summary>
    private void Commit(RangeDescriptor range)
    {
        var done = false;
        Attempt();
        Wait(() => done, () => $"range {range.Id} takes no write");

        async void Attempt()
        {
            var key = range.Start.Length > 0 ? System.Text.Encoding.UTF8.GetString(range.Start.Span) + "~" : "A";
            while (!done && !run.IsHalted)
            {
                if (run.Options.MovesRanges && range.Keyspace == KeyspaceId.Default) range = run.RangeOf(key)!;
                // A workload may have dropped the keyspace or moved its only range meanwhile.
                if (range.Keyspace != KeyspaceId.Default && run.NewestMap() is { } map)
                {
                    done = map.Find(range.Keyspace) is not { Drop: null };
                    if (done) return;
                    range = map.Resolve(range.Keyspace, range.Start.Span)!;
                }
                if (run.Cluster.LeaderOf(range.Group) is { } leader)
                {
                    var batch =
                        VirtualBatch.Of(range, leader.Clock.Now + TimeSpan.FromSeconds(5), null,
                            VirtualBatch.Put(key, "healed"));
                    leader.Node.Writes.Propose(batch);
                    try
                    {
                        await batch.Done;
                        done = true;
                    }
                    catch (NodeException refused)
                    {
                        run.Cluster.Trace.Line(() => $"range {range.Id}: {refused.Message}");
                        // The committed refusal of a standby arrives as an error if the write needed a coordinator.
                        done = refused.Error.Reason == NodeErrorReason.Standby;
                    }
                }
                await run.Cluster.DelayAsync(TimeSpan.FromMilliseconds(50));
            }
        }
    }

    private void Converge(GroupId group, List<VirtualNode> nodes)
    {
        Wait(() =>
        {
            var states = ReplicasOf(group, nodes).ConvertAll(replica => replica.Status);
            return states.All(
                state => state.Applied == states[0].Last && state.Applied == state.Last
                    && state.StateHash == states[0].StateHash);
        }, () => string.Join("; ", ReplicasOf(group, nodes)));
        foreach (var (node, status) in ReplicasOf(group, nodes))
            if ((status.Alarm ?? status.StoppedReason) is { } wrong)
                run.Findings.Report("state hash", $"node {node}, group {group}: {wrong}");
    }

    /// <summary>
    /// Returns the status of the group's replicas on the given nodes. It reads the group's members from the map on
    /// every call, because replicas may still be moving away from a corrupt node.
    /// </summary>
    private List<(NodeId Node, ReplicaStatus Status)> ReplicasOf(GroupId id, List<VirtualNode> nodes)
    {
        var members = run.Cluster.Map.Find(id)!.Replicas.Select(replica => replica.Node).ToHashSet();
        return [
            .. from node in nodes
               where members.Contains(node.Id)
               from replica in node.Node.Status().Replicas
               where replica.Group == id
               select (node.Id, replica)];
    }

    /// <summary>
    /// Runs the simulation until the condition holds, and reports a failure at the time limit. The condition is polled
    /// only every few milliseconds, because evaluating it costs more than the simulation steps in between.
    /// </summary>
    public void Wait(Func<bool> condition, Func<string> state)
    {
        var end = run.Cluster.Clock.Now + Limit;
        while (!run.IsHalted && !condition())
        {
            if (run.Cluster.Clock.Now >= end)
                throw new SimulationException($"not within {Limit.TotalSeconds} s: {state()}");
            run.Cluster.RunFor(Look);
        }
    }
}
