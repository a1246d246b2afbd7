using System.Diagnostics;
using KvStore.Client;
using KvStore.Jepsen.Disks;
using KvStore.Jepsen.Nemeses;
using KvStore.Jepsen.Processes;

namespace KvStore.Jepsen.Soak;

/// <summary>
/// Crashes random nodes by SIGKILL or power loss while clients write, and finally verifies every acknowledged write.
/// </summary>
internal static class CrashSoak
{
    private static readonly TimeSpan AckTimeout = TimeSpan.FromSeconds(120);

    /// <summary>
    /// Returns the exit code: 0 if no write was lost, and 1 if a write was lost or the test could not run.
    /// </summary>
    public static async Task<int> RunAsync(CrashSoakOptions options, TextWriter output,
        CancellationToken cancellationToken)
    {
        var disk = options.Kind == CrashKind.Power ? DiskKind.Image : DiskKind.Directory;
        if (NodeDisk.Unavailable(disk) is { } missing) throw new InvalidOperationException($"skipped power: {missing}");
        var directory = options.Directory ?? Directory.CreateTempSubdirectory("kvstore-soak-").FullName;
        var started = Stopwatch.GetTimestamp();
        await using var cluster =
            await ProcessCluster.StartAsync(
                new ClusterOptions
                {
                    Server = options.Server, Nodes = options.Nodes, Directory = directory, Disk = disk,
                }, cancellationToken);
        var clientOptions = new KvClientOptions
        {
            Timeout = TimeSpan.FromSeconds(60), ConnectTimeout = TimeSpan.FromSeconds(60),
        };
        await using var client =
            await KvClient.ConnectAsync(cluster.Endpoints, clientOptions, cancellationToken);
        var map = await client.Cluster.MapAsync(cancellationToken);
        var acks = new AckTracker([.. map.Ranges.Where(range => range.Keyspace == clientOptions.DefaultKeyspace)]);
        var writers = Enumerable.Range(0, options.Writers).Select(n => new Writer(n, client, acks)).ToList();
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var running = Task.WhenAll(writers.Select(w => w.RunAsync(stop.Token)));
        List<TimeSpan> gaps;
        try
        {
            gaps = await StrikeAsync(options, cluster, acks, output, cancellationToken);
        }
        finally
        {
            await stop.CancelAsync();
            await running;
        }

        var wrong = new List<string>();
        foreach (var writer in writers) wrong.AddRange(await writer.VerifyAsync());
        wrong.AddRange(
            cluster.Nodes.Where(n => n.UnexpectedExitCodes.Count > 0).Select(
                n => $"node {n.Id} exited unexpectedly with code {n.UnexpectedExitCodes[0]}"));
        foreach (var line in wrong.Take(20)) output.WriteLine($"WRONG {line}");
        gaps.Sort();
        if (gaps.Count > 0)
            output.WriteLine(
                "time until every range acknowledged a write again after one node failed: p50 "
                + $"{gaps[gaps.Count / 2].TotalMilliseconds:0} ms, p99 "
                + $"{gaps[gaps.Count * 99 / 100].TotalMilliseconds:0} ms, max {gaps[^1].TotalMilliseconds:0} ms");
        output.WriteLine(
            $"{options.Rounds} rounds of {Name(options.Kind)} in {Stopwatch.GetElapsedTime(started).TotalSeconds:0} s: {writers.Sum(w => w.Acknowledged)} keys acknowledged, {writers.Sum(w => w.Unknown)} writes of unknown outcome, {writers.Sum(w => w.Refused)} refused, {wrong.Count} lost or wrong");
        await cluster.DisposeAsync();
        if (wrong.Count == 0 && options.Directory is null) cluster.Wipe();
        else output.WriteLine($"data and logs: {directory}");
        return wrong.Count == 0 && acks.Count > 0 ? 0 : 1;
    }

    private static async Task<List<TimeSpan>> StrikeAsync(CrashSoakOptions options, ProcessCluster cluster,
        AckTracker acks,
        TextWriter output, CancellationToken cancellationToken)
    {
        var random = new Random(options.Seed);
        var gaps = new List<TimeSpan>();
        for (var round = 1; round <= options.Rounds; round++)
        {
            await Task.Delay(random.Next(50, 500), cancellationToken);
            var all = options.AllEvery > 0 && round % options.AllEvery == 0;
            int[] victims = all ? [.. Enumerable.Range(0, cluster.Nodes.Count)] : [random.Next(cluster.Nodes.Count)];
            if (options.Kind == CrashKind.Power) await PowerNemesis.CutAsync(cluster, victims);
            foreach (var victim in victims) cluster.Nodes[victim].Kill();
            if (all) foreach (var victim in victims) cluster.Nodes[victim].Start();
            var gap = await acks.AllRangesAsync().WaitAsync(AckTimeout, cancellationToken);
            if (!all)
            {
                gaps.Add(gap);
                cluster.Nodes[victims[0]].Start();
            }

            await cluster.WaitReadyAsync(cancellationToken);
            output.WriteLine(
                $"round {round}/{options.Rounds}: {Name(options.Kind)} of {(all ? "all nodes" : $"node {victims[0] + 1}")}, writes in every range again after {gap.TotalMilliseconds:0} ms, {acks.Count} writes acknowledged so far");
        }

        return gaps;
    }

    private static string Name(CrashKind kind) => kind == CrashKind.Kill ? "kill" : "power cut";
}
