using System.Diagnostics;
using KvStore.Client;

namespace KvStore.Bench.Suite.Scale;

/// <summary>
/// Adds three nodes to a filled cluster, and samples the bytes per node until rebalancing has finished.
/// </summary>
internal static class GrowthBench
{
    private const int AddedNodes = 3, PutsPerSecond = 200;
    private const double RatioMax = 1.3;
    private static readonly TimeSpan TimeMax = TimeSpan.FromMinutes(5), Poll = TimeSpan.FromSeconds(1);

    /// <param name="Ratio">The bytes on the fullest node divided by the mean.</param>
    /// <param name="Groups">The number of data groups.</param>
    /// <param name="Placement">Changes whenever a range or a replica moves.</param>
    private sealed record Sample(double Ratio, int Groups, string Placement);

    public static async Task<TargetResult> RunAsync(Workspace workspace, Sizes options)
    {
        var (keys, interrupted) = (new NumberedKeys("user/", options.Keys), workspace.Interrupted);
        await using var cluster = await ScaleCluster.StartAsync(workspace, new() { ["BalanceKeyspaceMebibytes"] = 0 });
        await keys.FillAsync(cluster.Keyspace, NumberedKeys.ValueBytes, interrupted);
        await using var load =
            await CheckedLoad.StartAsync(cluster.Keyspace, keys, PutsPerSecond);

        var clock = Stopwatch.StartNew();
        for (var i = 0; i < AddedNodes; i++) cluster.Processes.Local("add");
        var sample = await SampleAsync(cluster, interrupted);
        TimeSpan lastUneven = clock.Elapsed, lastMove = clock.Elapsed;
        while (lastMove <= TimeMax && lastUneven <= TimeMax
            && (sample.Ratio > RatioMax || clock.Elapsed - lastMove < options.QuietTime))
        {
            await Task.Delay(Poll, interrupted);
            var before = sample;
            sample = await SampleAsync(cluster, interrupted);
            if (before.Ratio > RatioMax || sample.Ratio > RatioMax) lastUneven = clock.Elapsed;
            if (sample.Placement == before.Placement) continue;
            lastMove = clock.Elapsed;
            Console.Error.WriteLine($"  {lastMove.TotalSeconds:0} s: {sample.Groups} groups, {sample.Ratio:0.00}x");
        }
        var quiet = clock.Elapsed - lastMove;
        await load.FinishAsync();

        var even = $"above {RatioMax} for {lastUneven.TotalSeconds:0} s";
        var moves = $"last move after {lastMove.TotalSeconds:0} s, none for {quiet.TotalSeconds:0} s";
        return new TargetResult($"3 nodes grow to 6 with {keys.Count:N0} keys in a new keyspace",
            $"fullest node {sample.Ratio:0.00} times the mean, {even}; {moves}; {sample.Groups} groups; {load.Summary}",
            "at most 1.3 within 5 minutes; then no move for 10 minutes", lastMove <= TimeMax && lastUneven <= TimeMax)
        {
            Fault = load.Fault,
        };
    }

    private static async Task<Sample> SampleAsync(ScaleCluster cluster, CancellationToken interrupted)
    {
        var ranges = await cluster.ListRangesAsync(interrupted);
        var map = await cluster.Admin.MapAsync(interrupted);
        // A range has no statistics for a moment after it has moved.
        if (ranges.Any(range => range.Bytes is null))
        {
            await Task.Delay(Poll, interrupted);
            return await SampleAsync(cluster, interrupted);
        }
        var groups = map.Groups.Where(group => group.Id != 0).ToList();
        var bytes = map.Nodes.Select(node => groups.Where(group => Holds(node, group))
            .Sum(group => ranges.Where(range => range.Range.Group == group.Id).Sum(range => range.Bytes!.Value)))
            .ToList();
        var placement = map.Ranges.Select(range => $"{range.Id}@{range.Epoch}")
            .Concat(groups.SelectMany(group => group.Replicas).Select(replica => $"{replica.Id}"));
        return new Sample(bytes.Max() / bytes.Average(), groups.Count, string.Join(' ', placement));
    }

    private static bool Holds(KvNode node, KvGroup group) => group.Replicas.Any(replica => replica.Node == node.Id);
}
