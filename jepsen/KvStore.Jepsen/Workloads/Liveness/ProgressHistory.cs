using KvStore.Jepsen.Nemeses;
using KvStore.Jepsen.Recording;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Workloads.Liveness;

/// <summary>
/// Checks progress instead of safety:
/// <list type="number">
/// <item>A call through a healthy node returns in time, and without an internal error.</item>
/// <item>During a long fault of one node, calls through each other node succeed again.</item>
/// <item>A watch starts and delivers each acknowledged put in time, or it is closed without an internal error. This
/// also holds on a node whose disk hangs, because that node keeps responding and its clients do not fail over.</item>
/// </list>
/// The key of an operation is its keyspace, and its input has the members "api" and "node". Its output has "internal"
/// after an error. The value of a put is the time of its call.
/// </summary>
internal static class ProgressHistory
{
    public const string Get = "probe-get", Put = "probe-put";

    /// <summary>
    /// One stream. Its output has the time when it was "ready", and its "changes" as pairs of time and value.
    /// </summary>
    public const string Watch = "probe-watch";

    /// <summary>A fault. Its key is the nemesis, and its input is <see cref="Nemeses.Fault.Node"/>.</summary>
    public const string Fault = "fault";

    /// <exception cref="UsageException">A line is malformed.</exception>
    public static HistoryCheckResult Judge(string file, CancellationToken cancellationToken)
    {
        var entries = HistoryFile.Read(file);
        var limits = ProgressLimits.Under(entries.Where(entry => entry.Op == Fault).Select(fault => fault.Key));
        var violations = Violations(entries, limits).ToList();
        // The first violation of each API, operation and node shows how far a fault extends.
        return violations.Count > 0
            ? HistoryCheckResult.OfInvariant(Verdict.NotLinearizable, string.Join('\n',
                    violations.DistinctBy(each => Describe(each.Entry))
                        .Select(each => $"line {each.Entry.Line}: {Describe(each.Entry)} {each.Problem}")
                        .Prepend("the cluster did not make progress")),
                violations.Select(each => each.Entry).Distinct())
            : HistoryCheckResult.OfInvariant(Verdict.Linearizable,
                "every call returned in time, and every watch advanced or was closed",
                entries.Where(entry => entry is { Op: Get or Put, Outcome: Outcome.Completed }));
    }

    public static IEnumerable<(Entry Entry, string Problem)> Violations(IReadOnlyList<Entry> entries,
        ProgressLimits limits)
    {
        var (callMax, watchMax) = ((long)limits.Call.TotalNanoseconds, (long)limits.Watch.TotalNanoseconds);
        var faults = entries.Where(entry => entry.Op == Fault).ToList();
        var calls = entries.Where(entry => entry.Op is Get or Put).ToList();
        var puts = calls.FindAll(call => call is { Op: Put, Outcome: Outcome.Completed });
        foreach (var entry in entries.Where(entry => entry.Op != Fault))
        {
            if ((bool?)entry.Out?["internal"] == true && IsHealthy(entry, entry.Call, entry.Return))
                yield return (entry, "failed with an internal error");
            var (limit, answered) = entry.Op == Watch
                ? (watchMax, (long?)entry.Out?["ready"] ?? entry.Return) : (callMax, entry.Return);
            if (answered - entry.Call > limit && IsHealthy(entry, entry.Call, entry.Call + limit))
                yield return (entry, $"got no response for {Seconds(answered - entry.Call)} s");
            if (entry.Op == Watch && puts.Find(put => IsWithheld(put, entry, watchMax)
                && IsHealthy(entry, put.Return, put.Return + watchMax)) is { } withheld)
                yield return (entry, $"stayed open for {Seconds(watchMax)} s without the put of line {withheld.Line}");
        }
        foreach (var fault in faults.Where(fault => fault.Return - fault.Call > watchMax
            && !faults.Exists(other => other != fault && Overlaps(other, fault.Call, fault.Return))))
            foreach (var during in calls
                .Where(call => !Affects(fault, call) && Overlaps(call, fault.Call, fault.Return)).GroupBy(Describe))
                if (!during.Any(call =>
                    call.Outcome == Outcome.Completed && call.Call >= fault.Call && call.Return <= fault.Return))
                    yield return (during.Last(), $"never succeeded during the fault of line {fault.Line}");

        bool IsHealthy(Entry entry, long from, long to) =>
            !faults.Exists(fault => Affects(fault, entry) && Overlaps(fault, from, to));
    }

    /// <summary>Whether a watch that covers a put has stayed open without delivering it or a later put.</summary>
    private static bool IsWithheld(Entry put, Entry watch, long limit) =>
        put.Key == watch.Key && (long?)watch.Out?["ready"] <= put.Call && watch.Return > put.Return + limit
        && !watch.Out!["changes"]!.AsArray()
            .Any(change => (long)change![1]! >= put.Call && (long)change[0]! <= put.Return + limit);

    private static bool Affects(Entry fault, Entry entry) => (int?)fault.In is not { } node
        || (node == (int?)entry.In?["node"] && (fault.Key, entry.Op) != (StallNemesis.FaultName, Watch));

    private static bool Overlaps(Entry entry, long from, long to) => entry.Call <= to && entry.Return >= from;

    private static string Describe(Entry entry) =>
        $"{entry.Op} through {entry.In?["api"]}{(entry.In?["node"] is { } node ? $" at node {node}" : "")}";

    private static long Seconds(long nanoseconds) => nanoseconds / 1_000_000_000;
}
