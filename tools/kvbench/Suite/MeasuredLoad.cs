namespace KvStore.Bench.Suite;

/// <summary>
/// A closed loop of one operation, with the results of its rounds. A round's CPU time includes the background work that
/// follows it, so that this work is never charged to the next load.
/// </summary>
/// <param name="operation">Receives the number of its caller.</param>
internal sealed class MeasuredLoad(IServers servers, Func<int, ValueTask> operation)
{
    private readonly List<LoadResult> _rounds = [];

    public Throughput Throughput => Throughput.Median(_rounds.ConvertAll(round => round.Throughput));

    /// <summary>Warms the loads up and measures them in turn, because a machine's speed changes over time.</summary>
    /// <exception cref="BenchException">An operation failed.</exception>
    public static async Task MeasureInTurnAsync(Workspace workspace, int callers, params IList<MeasuredLoad> loads)
    {
        var options = workspace.Options;
        foreach (var load in loads)
            await load.RunAsync(workspace, callers, Math.Min(options.WarmUpSeconds, options.Seconds));
        for (var round = 0; round < options.Rounds; round++)
            foreach (var load in loads) load._rounds.Add(await load.RunAsync(workspace, callers, options.Seconds));
    }

    public double Median(Func<LoadResult, double> figure) => BenchTable.Median(_rounds.Select(figure));

    /// <summary>
    /// Divides the figure of each round by the baseline's figure in the same round, and returns the median ratio.
    /// </summary>
    public double RatioTo(MeasuredLoad baseline, Func<LoadResult, double> figure) =>
        BenchTable.Median(_rounds.Zip(baseline._rounds, (ours, theirs) => figure(ours) / figure(theirs)));

    private Task<LoadResult> RunAsync(Workspace workspace, int callers, double seconds) =>
        servers.MeasureAsync(async () =>
        {
            var end = Task.Delay(TimeSpan.FromSeconds(seconds), workspace.Interrupted);
            var result = (await LoadDriver.RunClosedAsync(operation, callers, end)).RequireSuccess();
            await BackgroundWork.AwaitEndAsync(workspace, servers);
            return result;
        });
}
