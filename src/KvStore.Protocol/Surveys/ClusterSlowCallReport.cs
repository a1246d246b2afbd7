using Grpc.Core;
using KvStore.Protocol.V1;

namespace KvStore.Protocol.Surveys;

/// <summary>The recent slow calls of a cluster and their likely causes.</summary>
/// <param name="Calls">Oldest first.</param>
/// <param name="Disks">One summary for each node whose disk was slow, the slowest first.</param>
/// <param name="HeldLocks">The long-held locks that have not been released, oldest first.</param>
/// <param name="Nodes">The threshold of each node that answered, and its slow calls since it started.</param>
/// <param name="Missing">The nodes that did not answer.</param>
internal sealed record ClusterSlowCallReport(IReadOnlyList<SlowCallExplanation> Calls, IReadOnlyList<SlowDisk> Disks,
    IReadOnlyList<ReportedLock> HeldLocks, IReadOnlyList<(ulong Node, TimeSpan Threshold, ulong SlowCalls)> Nodes,
    IReadOnlyList<MissingNode> Missing)
{
    /// <param name="since">The maximum age of the calls and syncs to report.</param>
    /// <exception cref="RpcException">No node answered, and one refused the caller.</exception>
    public static async Task<ClusterSlowCallReport> ReadAsync(NodeFanOut nodes, TimeSpan since, TimeSpan timeout,
        CancellationToken cancellationToken)
    {
        var asked = await nodes.AskAsync(AskAsync, timeout, cancellationToken).ConfigureAwait(false);
        return Of(asked, since);
    }

    public static ClusterSlowCallReport Of(NodeAnswers<(SlowResponse Report, DateTimeOffset Received)> asked,
        TimeSpan since)
    {
        var reports =
            asked.Answers.Select(answer => (answer.Node, answer.Value.Report, answer.Value.Received)).ToList();
        var owners = reports.SelectMany(each => each.Report.Owners).ToLookup(owner => owner.Id);
        foreach (var held in reports.SelectMany(each =>
            each.Report.Calls.Select(call => call.Lock).OfType<ReportedLock>().Concat(each.Report.HeldLocks)))
            held.Owner ??= owners[held.Id].FirstOrDefault();

        var periods = (from each in reports
                       from syncs in each.Report.Syncs
                       let end = each.Received - Microseconds(syncs.AgeUs)
                       select (IsRecent: Microseconds(syncs.AgeUs) <= since, Disk: new SlowDisk(each.Node,
                           end - Microseconds(syncs.PeriodUs), end, syncs.Syncs, Microseconds(syncs.LongestUs),
                           syncs.Running))).ToList();
        var calls = from each in reports
                    from call in each.Report.Calls
                    where Microseconds(call.AgeUs) <= since
                    select SlowCallExplanation.Of(each.Node, each.Received - Microseconds(call.AgeUs), call,
                        periods.Select(period => period.Disk));
        var disks = from period in periods
                    where period.IsRecent
                    group period.Disk by period.Disk.Node into node
                    select new SlowDisk(node.Key, node.Min(disk => disk.Begin), node.Max(disk => disk.End),
                        node.Sum(disk => disk.Syncs), node.Max(disk => disk.Longest), node.Any(disk => disk.IsStalled));
        return new ClusterSlowCallReport([.. calls.OrderBy(call => call.Time)],
            [.. disks.OrderByDescending(disk => disk.Longest)],
            [.. reports.SelectMany(each => each.Report.HeldLocks).OrderByDescending(held => held.HeldUs)],
            [
                .. reports.Select(each =>
                    (each.Node, Microseconds(1000UL * each.Report.ThresholdMs), each.Report.SlowCalls)),
            ], asked.Missing);
    }

    private static async Task<(SlowResponse Report, DateTimeOffset Received)> AskAsync(QueriedNode node)
    {
        var report = await node.CallAsync(static (invoker, options) =>
            new Diagnostics.DiagnosticsClient(invoker).SlowAsync(new SlowRequest(), options)).ConfigureAwait(false);
        return (report, Ambient.Time.GetUtcNow());
    }

    private static TimeSpan Microseconds(ulong count) => TimeSpan.FromMicroseconds((double)count);
}
