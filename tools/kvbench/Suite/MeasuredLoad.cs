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
        foreach (var load in loads) await load.WarmUpAsync(workspace, callers);
        for (var round = 0; round < options.Rounds; round++)
            foreach (var load in loads) load._rounds.Add(await load.RunAsync(workspace, callers, options.Seconds));
    }

    /// <summary>Like <see cref="MeasureInTurnAsync"/>, but the order of the two loads alternates.</summary>
    public static async Task MeasureInPairsAsync(Workspace workspace, int callers, MeasuredLoad ours,
        MeasuredLoad other)
    {
        await other.WarmUpAsync(workspace, callers);
        await ours.WarmUpAsync(workspace, callers);
        var pairs = await Pairs.MeasureAsync(workspace.Options.Rounds, ours, other,
            load => load.RunAsync(workspace, callers, workspace.Options.Seconds));
        ours._rounds.AddRange(pairs.Select(pair => pair.Ours));
        other._rounds.AddRange(pairs.Select(pair => pair.Other));
    }

    public double Median(Func<LoadResult, double> figure) => BenchTable.Median(_rounds.Select(figure));

    /// <summary>
    /// Divides the figure of each round by the baseline's figure in the same round, and returns the median ratio.
    /// </summary>
    public double RatioTo(MeasuredLoad baseline, Func<LoadResult, double> figure) =>
        BenchTable.Median(_rounds.Zip(baseline._rounds, (ours, theirs) => figure(ours) / figure(theirs)));

    private Task<LoadResult> WarmUpAsync(Workspace workspace, int callers) =>
        RunAsync(workspace, callers, Math.Min(workspace.Options.WarmUpSeconds, workspace.Options.Seconds));

    private Task<LoadResult> RunAsync(Workspace workspace, int callers, double seconds) =>
        servers.MeasureAsync(async () =>
        {
            var end = Task.Delay(TimeSpan.FromSeconds(seconds), workspace.Interrupted);
            var result = (await LoadDriver.RunClosedAsync(operation, callers, end)).RequireSuccess();
            await BackgroundWork.AwaitEndAsync(workspace, servers);
            return result;
        });
}
