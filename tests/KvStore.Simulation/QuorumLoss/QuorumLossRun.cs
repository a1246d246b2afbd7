using KvStore.Node;
using KvStore.Raft;
using KvStore.Simulation.Checks;
using KvStore.Simulation.Running;
using KvStore.Simulation.World;
using KvStore.StateMachine.Placement;

namespace KvStore.Simulation.QuorumLoss;

/// <summary>
/// Simulates recovery from quorum loss on five nodes, with clients that use locks and leases. Some nodes are cut off
/// and fall behind. Two or three other nodes are then lost permanently, and the survivors take over their groups while
/// crashing at random. The Raft invariants are not checked, because committed entries are lost on purpose.
/// </summary>
internal sealed class QuorumLossRun : IDisposable
{
    public const string Name = "recovery";

    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);

    private readonly SimulationOptions _options;
    private readonly VirtualCluster _cluster;
    private readonly VirtualRandom _random;
    private readonly Findings _findings = new(static () => { });
    private readonly SortedDictionary<string, long> _counts = new(StringComparer.Ordinal);
    private int _faults;

    public QuorumLossRun(ulong seed, SimulationOptions options)
    {
        _options = options;
        _random = VirtualRandom.Stream(seed, Name);
        _cluster = new VirtualCluster(seed, nodes: 5, options.Trace)
        {
            Configure = node => node with
            {
                DataGroups = 4, ReplicasPerGroup = 3, CheckpointLogBytes = 4 << 10,
                RecoveryPointInterval = TimeSpan.FromSeconds(2),
            },
        };
    }

    public SimulationOutcome Run()
    {
        var clients = new QuorumLossClients(_cluster, _findings);
        try
        {
            Run(clients);
        }
        catch (SimulationException stuck)
        {
            _findings.Report("liveness", stuck.Message, SimulationVerdict.Stuck);
        }
        return new SimulationOutcome
        {
            Seed = _cluster.Seed, Verdict = _findings.First?.Verdict ?? SimulationVerdict.Passed,
            Check = _findings.First?.Check, Message = _findings.First?.Message,
            Replay = ReplayCommand.Of(_cluster.Seed, _options), Operations = clients.Operations,
            Simulated = TimeSpan.FromTicks(_cluster.Clock.Now.Nanoseconds / 100), Counts = _counts, Changes = 0,
            Faults = _faults, FaultsPlanned = 0, TraceHash = _cluster.Trace.Hash, TraceSeconds = _cluster.Trace.Seconds,
        };
    }

    public void Dispose() => _cluster.Dispose();

    private void Run(QuorumLossClients clients)
    {
        foreach (var node in _cluster.Nodes) node.Start();
        _cluster.WaitUntilReady();
        var map = _cluster.Map;
        var (behind, lost) = PickVictims(map);
        var corrupt = map.Groups
            .Where(group => group.Replicas.Count(replica => lost.Contains(replica.Node)) > group.Replicas.Count / 2)
            .ToList();
        _cluster.Run(clients.PrepareAsync(map, [.. corrupt.Select(group => group.Id)]));
        var working = clients.RunAsync();
        RunFor(2, 4);
        _cluster.Network.Isolate(behind, _cluster.Nodes.Select(node => node.Id).Where(id => id != behind));
        RunFor(3, 6);
        foreach (var node in lost) _cluster.MachineOf(node).Crash();
        _faults += 1 + lost.Count;
        _cluster.Network.Heal();
        RunFor(2, 3);
        foreach (var group in corrupt) TakeOver(group, lost);
        _counts["groups recovered"] = corrupt.Count;
        RunFor(5, 8);
        clients.Stop();
        _cluster.Run(working);
        _cluster.WaitUntilReady();
        _cluster.Run(clients.FinishAsync());
        foreach (var replica in _cluster.Up.SelectMany(node => node.Node.Status().Replicas))
            if ((replica.Alarm ?? replica.StoppedReason ?? replica.Reconciliation) is { } problem)
                _findings.Report("reconciliation", $"group {replica.Group}: {problem}");
    }

    /// <summary>
    /// Picks a data group, and chooses one of its nodes to fall behind and the other two to be lost. Sometimes a third
    /// node is lost too, provided that every group keeps at least one replica.
    /// </summary>
    private (NodeId Behind, List<NodeId> Lost) PickVictims(ClusterMap map)
    {
        var nodes = _random.Pick([.. map.Groups.Where(group => group.Id != GroupId.Meta)]).Replicas
            .Select(replica => replica.Node).ToList();
        var behind = _random.Pick(nodes);
        var lost = nodes.FindAll(node => node != behind);
        var third = _random.Pick([.. _cluster.Nodes.Select(node => node.Id).Except(nodes)]);
        if (_random.Chance(50) && map.Groups.All(
            group => group.Replicas.Any(replica => replica.Node != third && !lost.Contains(replica.Node))))
            lost.Add(third);
        return (behind, lost);
    }

    /// <summary>Repeats the takeover until the group has a leader, as an operator repeats a failed command.</summary>
    private void TakeOver(GroupDescriptor group, List<NodeId> lost)
    {
        var end = _cluster.Clock.Now + Limit;
        while (_cluster.LeaderOf(group.Id) is null)
        {
            if (_cluster.Clock.Now > end) throw new SimulationException($"group {group.Id} cannot be taken over");
            var newest = _cluster.Up.Where(node => group.Replicas.Any(replica => replica.Node == node.Id))
                .MaxBy(node => LogEndOf(_cluster.StatusOf(node, group.Id)))!;
            var mark = new QuorumRecovery(lost, _cluster.WallClock.ToUnixTimeMilliseconds());
            try
            {
                _cluster.Run(newest.Node.TakeOverAsync(group.Id, mark));
            }
            catch (NodeException e) when (e.Error.Code == NodeErrorCode.Unavailable)
            {
                // The node cannot read the current map yet, so the takeover is repeated.
            }
            RunFor(0, 0.15);
            if (!_random.Chance(30)) continue;
            var victim = _random.Pick([.. _cluster.Up]);
            victim.Crash();
            victim.Start();
            _faults++;
            RunFor(1, 2);
        }

        static (ulong, ulong) LogEndOf(ReplicaStatus status) => (status.LastTerm.Value, status.Last.Value);
    }

    private void RunFor(double secondsMin, double secondsMax) =>
        _cluster.RunFor(_random.Between(TimeSpan.FromSeconds(secondsMin), TimeSpan.FromSeconds(secondsMax)));
}
