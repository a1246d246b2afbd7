using System.Diagnostics;
using KvStore.Jepsen.Processes;

namespace KvStore.Jepsen.Limits;

/// <summary>
/// Runs the test of all limits on one cluster. It first fills the cluster up to each limit. It then reseeds replicas,
/// moves a range, takes a backup and restarts the nodes. The test fails if one of these steps fails or times out, if a
/// node exits, or if a node's resident memory reaches its limit.
/// </summary>
internal sealed class LimitRound(ProcessCluster cluster, LimitClients clients, LimitOperations operations,
    TextWriter output, CancellationToken cancellationToken)
{
    private static readonly TimeSpan StepTimeout = TimeSpan.FromMinutes(15);
    private readonly List<ILimit> _filled = [];

    /// <summary>The highest resident memory of any node so far.</summary>
    public long PeakMebibytes { get; private set; }

    /// <summary>
    /// Runs the test. The data that reaches each limit stays in the cluster, so at the end the cluster is at all limits
    /// at once.
    /// </summary>
    /// <param name="limits">The limits in the order in which they are filled.</param>
    /// <param name="limitsPerStep">How many limits are reached before the administrative operations (reseed, move,
    /// backup and restart) run again.</param>
    public async Task RunAsync(IReadOnlyList<ILimit> limits, int limitsPerStep)
    {
        await MonitorNodesDuringAsync(operations.GatherAsync());
        foreach (var step in limits.Chunk(limitsPerStep))
        {
            foreach (var limit in step) await StepAsync(limit.GetType().Name, () => FillAsync(limit));
            await OperateAsync();
        }
        var keys = await operations.CountKeysAsync();
        await StepAsync("  restart all nodes", () => RestartAsync(cluster.Nodes));
        await StepAsync("  check", () => CheckAsync(keys));
    }

    private async Task FillAsync(ILimit limit)
    {
        if (await TryWithinMemoryAsync(() => limit.FillAsync(clients))) _filled.Add(limit);
    }

    private async Task OperateAsync()
    {
        var keys = await operations.CountKeysAsync();
        await StepAsync("  copy", operations.CopyAsync);
        // A move stores a second copy of the range, so a node that is out of memory may refuse it like any other write.
        await StepAsync("  move", () => TryWithinMemoryAsync(operations.MoveThereAndBackAsync));
        await StepAsync("  backup", operations.BackUpAsync);
        await StepAsync("  restart", () => RestartAsync([cluster.Nodes[clients.Nodes.Copied - 1]]));
        await StepAsync("  check", () => CheckAsync(keys));
    }

    private async Task RestartAsync(IReadOnlyList<NodeProcess> nodes)
    {
        foreach (var node in nodes) node.Kill();
        foreach (var node in nodes) node.Start();
        await cluster.WaitReadyAsync(cancellationToken);
    }

    private async Task CheckAsync(long keys)
    {
        await operations.LeadFromCopiesAsync();
        await operations.CheckAsync(keys);
        foreach (var limit in _filled) await TryWithinMemoryAsync(() => limit.CheckAsync(clients));
    }

    /// <summary>
    /// Runs the calls and returns true if they succeed. In a round with a small memory limit, returns false if a node
    /// refuses a call with an error that names memory as the cause.
    /// </summary>
    private async Task<bool> TryWithinMemoryAsync(Func<Task> calls)
    {
        try
        {
            await calls();
            return true;
        }
        catch (Exception e) when (clients.Sizes.IsShortOfMemory && Refusals.IsForMemory(e))
        {
            output.Write(" refused for lack of memory,");
            return false;
        }
    }

    private async Task StepAsync(string name, Func<Task> step)
    {
        var began = Stopwatch.GetTimestamp();
        output.Write($"{name}:");
        await MonitorNodesDuringAsync(step());
        output.WriteLine($" {Stopwatch.GetElapsedTime(began).TotalSeconds:0.0} s, peak {PeakMebibytes} MiB");
    }

    private async Task MonitorNodesDuringAsync(Task step)
    {
        var limited = step.WaitAsync(StepTimeout, cancellationToken);
        do
        {
            await Task.WhenAny(limited, Task.Delay(200, cancellationToken));
            foreach (var node in cluster.Nodes) CheckNode(node);
        }
        while (!limited.IsCompleted);
        await limited;
    }

    private void CheckNode(NodeProcess node)
    {
        if (node.UnexpectedExitCodes is [var code, ..])
            throw new InvalidOperationException($"Node {node.Id} exited with code {code}:\n{node.LogTail()}");
        PeakMebibytes = Math.Max(PeakMebibytes, node.PeakResidentBytes >> 20);
        if (PeakMebibytes >= clients.Sizes.MemoryMebibytes)
            throw new InvalidOperationException($"Node {node.Id} used {PeakMebibytes} MiB, but its memory limit is "
                + $"{clients.Sizes.MemoryMebibytes} MiB:\n{node.LogTail()}");
    }
}
