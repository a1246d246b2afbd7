using KvStore.Client;
using KvStore.Jepsen.Processes;

namespace KvStore.Jepsen.Nemeses;

/// <summary>
/// The nemesis that <c>--upgrade-from</c> adds to a run. It upgrades the nodes one by one, rolls the first node back
/// once, raises the cluster version, and checks that the earlier release is then refused. The other nemeses continue
/// meanwhile.
/// </summary>
/// <param name="earlierServer">The server with which the cluster starts.</param>
/// <param name="server">The server to which it is upgraded.</param>
/// <param name="others">The other nemeses. If one moves ranges, each stage lasts until a range has moved.</param>
internal sealed class UpgradeNemesis(string earlierServer, string server, IReadOnlyList<INemesis> others) : INemesis
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan StepTimeMax = TimeSpan.FromMinutes(2);

    /// <summary>The errors of a node that finds a newer cluster version in its checkpoint or in its log.</summary>
    private static readonly string[] VersionErrors =
        ["but this release supports only versions up to", "this release supports the new cluster version"];

    private volatile bool _isUnfinished = true;

    public string Name => "upgrade";

    public string Summary => "upgrade the nodes one by one, then raise the cluster version";

    public bool IsUnfinished => _isUnfinished;

    public string EarlierServer => earlierServer;

    public async Task StrikeAsync(NemesisContext context)
    {
        if (!_isUnfinished) return;
        var before = (await MapAsync(context)).ClusterVersion;
        var order = context.Some(context.Nodes);
        await RestartAsync(context, order[0], server);
        await RestartAsync(context, order[0], earlierServer);
        foreach (var node in order[..^1]) await RestartAsync(context, node, server);
        if (await TryRaiseVersionAsync(context) > before)
            throw new InvalidOperationException(
                $"the cluster version rose although node {order[^1] + 1} runs the earlier release");
        await RestartAsync(context, order[^1], server);

        var fault = context.Log.Begin(Name, $"raise the cluster version from {before}");
        await UntilAsync($"the cluster version does not rise above {before}",
            async () => await TryRaiseVersionAsync(context) > before);
        context.Log.End(fault);
        await RunCurrentStageAsync(context);
        await RequireRefusalAsync(context, order[0]);
        _isUnfinished = context.IsOver;
    }

    /// <summary>Runs a node with the earlier release until it is refused, and then upgrades it again.</summary>
    private async Task RequireRefusalAsync(NemesisContext context, int n)
    {
        var node = context.Cluster.Nodes[n];
        using (await context.ClaimAsync(n))
        {
            var fault = context.Log.Begin(Name, $"roll back node {node.Id}, which must be refused");
            node.Kill();
            node.Server = earlierServer;
            node.Start();
            node.ExpectEnd();
            // Either the node stops because of the cluster version, or its peers refuse its connections.
            await UntilAsync($"node {node.Id} is not refused with the earlier release; see node-{node.Id}/log",
                async () => context.Cluster.Nodes.Any(peer => HasRefused(peer, node))
                    || (await node.HasEndedAsync(Pause, CancellationToken.None) && node.ExitCode != 0
                        && LogOf(node).Any(line => VersionErrors.Any(line.Contains))));
            await StartAsync(context, n, server);
            context.Log.End(fault);
        }
    }

    private static IEnumerable<string> LogOf(NodeProcess node) =>
        File.ReadLines(Path.Combine(Path.GetDirectoryName(node.ConfigurationFile)!, "log"));

    private static bool HasRefused(NodeProcess peer, NodeProcess node) =>
        LogOf(peer).Any(
            line => line.Contains($"node {node.Id} supports only cluster version", StringComparison.Ordinal)
                && line.Contains("but the cluster has version", StringComparison.Ordinal));

    private async Task RestartAsync(NemesisContext context, int n, string program)
    {
        var node = context.Cluster.Nodes[n];
        using (await context.ClaimAsync(n))
        {
            var fault = context.Log.Begin(Name, $"{(program == server ? "upgrade" : "roll back")} node {node.Id}");
            await StartAsync(context, n, program);
            context.Log.End(fault);
        }

        await RunCurrentStageAsync(context);
    }

    /// <summary>Replaces the process of a node. The caller must have locked the node against other nemeses.</summary>
    private static Task StartAsync(NemesisContext context, int n, string program)
    {
        var node = context.Cluster.Nodes[n];
        node.Kill();
        node.Server = program;
        node.Start();
        return UntilAsync($"node {node.Id} does not respond after its restart; see node-{node.Id}/log",
            async () => await context.Leaders.StatusAsync(n, TimeSpan.FromSeconds(1)) is not null);
    }

    /// <summary>
    /// Lets the clients and the other nemeses work on the current mix of releases. Under their faults, the running
    /// moves must end, and one move must succeed.
    /// </summary>
    private async Task RunCurrentStageAsync(NemesisContext context)
    {
        var before = await MapAsync(context);
        await context.HoldAsync(1, 3);
        if (!others.Any(nemesis => nemesis is MoveNemesis)) return;
        var running = await RunningMovesAsync(context);
        await UntilAsync("a split, move or merge does not end",
            async () => context.IsOver || !running.Intersect(await RunningMovesAsync(context)).Any());
        await UntilAsync("no range is split, moved or merged",
            async () => context.IsOver || HasMoved(await MapAsync(context)));

        bool HasMoved(KvClusterMap map) => map.Revision > before.Revision && map.Ranges.Any(
            range => range.Epoch > 1 && before.Ranges.All(old => (old.Id, old.Epoch) != (range.Id, range.Epoch)));
    }

    /// <returns>The cluster version after the call, or 0 if the call has failed.</returns>
    private static async Task<int> TryRaiseVersionAsync(NemesisContext context)
    {
        try
        {
            return await context.Client.Cluster.UpgradeAsync();
        }
        catch (KvException e) when (e.IsTransient || e is KvPreconditionFailedException)
        {
            return 0;
        }
    }

    private static Task<KvClusterMap> MapAsync(NemesisContext context) =>
        RetryAsync(() => context.Client.Cluster.MapAsync());

    private static async Task<ulong[]> RunningMovesAsync(NemesisContext context) =>
        [.. (await RetryAsync(() => context.Client.Cluster.GetBalanceAsync())).HandOffs.Select(move => move.Id)];

    private static async Task<T> RetryAsync<T>(Func<Task<T>> call)
    {
        var began = TimeProvider.System.GetTimestamp();
        while (true)
        {
            try
            {
                return await call();
            }
            catch (KvException e) when (e.IsTransient && TimeProvider.System.GetElapsedTime(began) < StepTimeMax)
            {
                await Task.Delay(Pause);
            }
        }
    }

    private static async Task UntilAsync(string failure, Func<Task<bool>> condition)
    {
        var began = TimeProvider.System.GetTimestamp();
        while (!await condition())
        {
            if (TimeProvider.System.GetElapsedTime(began) > StepTimeMax) throw new TimeoutException(failure);
            await Task.Delay(Pause);
        }
    }
}
