using KvStore.Jepsen.Recording;
using KvStore.Linearizability;
using KvStore.Linearizability.Lists;

namespace KvStore.Jepsen.Workloads;

/// <summary>What the check of a workload says about a history.</summary>
/// <param name="Verdict">Only <see cref="Verdict.Linearizable"/> is a pass.</param>
/// <param name="Text">The evidence in words; its first line is the summary.</param>
/// <param name="Drawn">What to draw as the timeline.</param>
internal sealed record Judgement(Verdict Verdict, string Text, CheckResult Drawn)
{
    // Generous, since the machine may be busy: what reaches it is Unknown, which is no pass.
    private static readonly CheckOptions Options = new()
    {
        MemoryBytesMax = 2L << 30, TimeMax = TimeSpan.FromMinutes(5),
    };

    /// <summary>The linearizability checker on the file as it is.</summary>
    /// <exception cref="HistoryFormatException">A line is broken.</exception>
    public static Judgement ByChecker(string file, CancellationToken cancellationToken) =>
        Of(History.Read(file), cancellationToken);

    public static Judgement Of(History history, CancellationToken cancellationToken)
    {
        var result = LinearizabilityChecker.Check(history, Options, cancellationToken);
        return new Judgement(result.Verdict, result.ToString(), result);
    }

    /// <summary>The list-append checker on the file. The timeline shows the anomalies, if there are any.</summary>
    /// <exception cref="HistoryFormatException">A line is broken.</exception>
    public static Judgement ByListAppend(string file, CancellationToken cancellationToken)
    {
        var result = ListAppendChecker.Check(History.Read(file), cancellationToken);
        var drawn = result.Anomalies.Count == 0 ? result.History
            : History.Of([.. result.Anomalies.SelectMany(anomaly => anomaly.Operations).DistinctBy(o => o.Line)]);
        return new Judgement(result.Verdict, result.ToString(), Drawing(result.Verdict, drawn));
    }

    /// <summary>The verdict of a check that orders no operations. The timeline shows the given answers.</summary>
    public static Judgement OfInvariant(Verdict verdict, string finding, IEnumerable<Entry> answered) =>
        new(verdict, $"{verdict}: {finding}", Drawing(verdict, History.Of([.. answered.Select(
            e => Operation.Get(e.Client, e.Op, e.Call).ReturnedValue($"line {e.Line}", e.Return))])));

    private static CheckResult Drawing(Verdict verdict, History history) => new()
    {
        Verdict = verdict, History = history, Unresolved = [], ComponentCount = 1, Steps = 0, PeakMemoryBytes = 0,
    };
}
