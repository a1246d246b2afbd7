using System.Diagnostics;
using KvStore.Jepsen.Processes;

namespace KvStore.Jepsen.Limits;

/// <summary>Fills one cluster, and fails if a step fails or stalls, or if a node exits or exceeds its memory.</summary>
internal sealed class LimitRound(ProcessCluster cluster, LimitClients clients, LimitOperations operations,
    TextWriter output, CancellationToken cancellationToken)
{
    private static readonly TimeSpan StepTimeout = TimeSpan.FromMinutes(5);
    private readonly List<ILimit> _filled = [];

    /// <summary>The greatest resident memory that any node has had.</summary>
    public long PeakMebibytes { get; private set; }

    /// <summary>Each limit stays filled while the later ones are added, so the last step has all of them.</summary>
    /// <param name="limits">The limits in the order in which they are filled.</param>
    /// <param name="limitsPerStep">The number of limits after which the operations are repeated.</param>
    public async Task RunAsync(IReadOnlyList<ILimit> limits, int limitsPerStep)
    {
        await WatchAsync(operations.GatherAsync());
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
        if (await HasMemoryForAsync(() => limit.FillAsync(clients))) _filled.Add(limit);
    }

    private async Task OperateAsync()
    {
        var keys = await operations.CountKeysAsync();
        await StepAsync("  copy", operations.CopyAsync);
        // A move stores a second copy of the range, so a full node refuses it like any other write.
        await StepAsync("  move", () => HasMemoryForAsync(operations.MoveThereAndBackAsync));
        await StepAsync("  backup", operations.BackUpAsync);
        await StepAsync("  restart", () => RestartAsync([cluster.Nodes[LimitOperations.CopyNode - 1]]));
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
        foreach (var limit in _filled) await HasMemoryForAsync(() => limit.CheckAsync(clients));
    }

    /// <summary>A node that is short of memory may refuse a call below the limit, if it names that cause.</summary>
    private async Task<bool> HasMemoryForAsync(Func<Task> calls)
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
        await WatchAsync(step());
        output.WriteLine($" {Stopwatch.GetElapsedTime(began).TotalSeconds:0.0} s, peak {PeakMebibytes} MiB");
    }

    private async Task WatchAsync(Task step)
    {
        var limited = step.WaitAsync(StepTimeout, cancellationToken);
        do
        {
            await Task.WhenAny(limited, Task.Delay(200, cancellationToken));
            foreach (var node in cluster.Nodes) Inspect(node);
        }
        while (!limited.IsCompleted);
        await limited;
    }

    private void Inspect(NodeProcess node)
    {
        if (node.UnexpectedExitCodes is [var code, ..])
            throw new InvalidOperationException($"Node {node.Id} exited with code {code}:\n{node.LogTail()}");
        PeakMebibytes = Math.Max(PeakMebibytes, node.PeakResidentBytes >> 20);
        if (PeakMebibytes >= clients.Sizes.MemoryMebibytes)
            throw new InvalidOperationException($"Node {node.Id} used {PeakMebibytes} MiB, but its memory limit is "
                + $"{clients.Sizes.MemoryMebibytes} MiB:\n{node.LogTail()}");
    }
}
