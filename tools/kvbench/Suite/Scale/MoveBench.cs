namespace KvStore.Bench.Suite.Scale;

/// <summary>
/// Moves one range from group to group while it is written. The pause of a move is the latency of the slowest put
/// during that move, as the client sees it.
/// </summary>
internal static class MoveBench
{
    private const int PutsPerSecond = 2000, FillValueBytes = 1000, FillValuesPerMebibyte = 1024, DataGroups = 4;
    private static readonly TimeSpan PauseMax = TimeSpan.FromMilliseconds(100), WarmUp = TimeSpan.FromSeconds(3);

    /// <summary>
    /// The delay between moves. It lets the puts that one move blocked complete before the next move begins.
    /// </summary>
    private static readonly TimeSpan Rest = TimeSpan.FromMilliseconds(300);

    public static async Task<TargetResult> RunAsync(Workspace workspace, Sizes options)
    {
        var interrupted = workspace.Interrupted;
        await using var cluster =
            await ScaleCluster.StartAsync(workspace, new() { ["BalanceNewCluster"] = false });
        // A move between leaders on different nodes is the slower case.
        cluster.Processes.PlaceLeaders(LeaderPlacement.Spread);
        await new NumberedKeys("data/", options.RangeMebibytes * FillValuesPerMebibyte)
            .FillAsync(cluster.Keyspace, FillValueBytes, interrupted);
        var range = (await cluster.ListRangesAsync(interrupted)).Single().Range;
        await using var load = await CheckedLoad
            .StartAsync(cluster.Keyspace, new NumberedKeys("live/", 10_000), PutsPerSecond);
        await Task.Delay(WarmUp, interrupted);

        var pauses = new List<double>();
        for (load.TakeSlowest(); pauses.Count < options.Moves;)
        {
            range = await cluster.Admin.MoveRangeAsync(range.Id, range.Group % DataGroups + 1, interrupted);
            await Task.Delay(Rest, interrupted);
            pauses.Add(load.TakeSlowest().TotalMilliseconds);
            Console.Error.WriteLine($"  move {pauses.Count}/{options.Moves}: {pauses[^1]:0} ms");
        }
        await load.FinishAsync();

        var p99 = pauses.Order().ElementAt((int)Math.Ceiling(pauses.Count * 0.99) - 1);
        return new TargetResult(
            $"a {options.RangeMebibytes} MiB range moved {options.Moves} times at {PutsPerSecond:N0} puts per second",
            $"write pause p50 {BenchTable.Median(pauses):0} ms, p99 {p99:0} ms; {load.Summary}",
            "p99 at most 100 ms; no failed call; no lost or repeated event", p99 <= PauseMax.TotalMilliseconds)
        {
            Fault = load.Fault,
        };
    }
}
