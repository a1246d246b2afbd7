using Google.Protobuf;
using KvStore.Node.Calls;
using KvStore.Node.Startup;
using KvStore.Raft;
using KvStore.Simulation.World;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Simulation.Running;

/// <summary>
/// A simulated operator, who retries a change of the cluster map at random nodes until it has taken effect.
/// </summary>
internal sealed class Operator(SimulationRun run)
{
    private static readonly TimeSpan Look = TimeSpan.FromMilliseconds(300);

    private readonly VirtualRandom _random = VirtualRandom.Stream(run.Seed, "operator");
    private readonly List<string> _unfinished = [];

    /// <summary>The pending operations, all of which must finish after the faults.</summary>
    public IReadOnlyList<string> Unfinished => _unfinished;

    public ClusterMap Map => run.NewestMap()!;

    /// <summary>Waits for a random time. Returns false once the faults are over.</summary>
    public async Task<bool> PauseAsync(TimeSpan most)
    {
        var end = run.Cluster.Clock.Now + _random.Between(Look, most);
        while (run.Cluster.Clock.Now < end && !run.IsOver) await run.Cluster.DelayAsync(Look);
        return !run.IsOver;
    }

    public async Task UntilAsync(string what, Func<bool> isDone, Func<ChangeClusterMap?>? change = null)
    {
        run.Cluster.Trace.Line(() => $"wanted: {what}");
        _unfinished.Add(what);
        while (!isDone())
        {
            if (change?.Invoke() is { } next) Ask(next);
            await run.Cluster.DelayAsync(Look);
        }
        _unfinished.Remove(what);
        run.Cluster.Trace.Line(() => $"done: {what}");
    }

    /// <summary>
    /// Raises the cluster version, starting at a random time in the first third of the fault phase. The upgrade must
    /// complete, unless a node has corrupted files. An upgrade needs every node, so in that case it is abandoned when
    /// the fault phase ends.
    /// </summary>
    public async Task UpgradeAsync()
    {
        await PauseAsync(Look + (run.Options.Duration / 3));
        await UntilAsync("the cluster is upgraded", () => Map.ClusterVersion == ClusterVersions.Newest
                || (run.IsOver && run.Cluster.Nodes.Any(run.Machines.IsCorrupt)),
            () => new ChangeClusterMap { RaiseClusterVersion = ClusterVersions.Newest });
        if (!run.IsOver) run.Count("upgrades during faults");
    }

    /// <summary>
    /// Joins a node to the cluster as the server does: the node's empty data directory first receives a node identity,
    /// and then the node starts.
    /// </summary>
    public async Task JoinAsync(VirtualNode node, Func<ByteString, ChangeClusterMap> askWith)
    {
        run.Cluster.TakeOutOfService(node);
        var path = run.Cluster.OptionsOf(node.Id).DataDirectory;
        using (var directory = JoiningNodeDirectory.Open(path, node.Disk, _random.Next())!)
        {
            var incarnation = ByteString.CopyFrom(directory.Incarnation.Span);
            await UntilAsync($"node {node.Id} gets a place",
                () => Map.Find(node.Id)?.Incarnation.Span.SequenceEqual(incarnation.Span) is true,
                () => askWith(incarnation));
            directory.Admit(Map.ClusterId, node.Id, Map.Find(node.Id)!.LostReplica);
        }
        node.Configure = options => options with { Id = NodeId.None, Founders = [] };
        run.Cluster.PutInService(node);
        run.Machines.Start(node);
    }

    private void Ask(ChangeClusterMap change)
    {
        if (_random.Pick(run.Cluster.Nodes) is not { MayRun: true } asked) return;
        asked.Node.Writes.Propose(GroupId.Meta, new GroupCommand { ChangeClusterMap = change }, asked.Clock.Now + Look,
            CallRetry.UntilAnswered, static (_, _, _) => { });
    }
}
