namespace KvStore.Linearizability.Anomalies;

/// <summary>
/// Classifies isolation anomalies by finding cycles in the dependencies between transactions, as Elle does (Kingsbury
/// and Alvaro, "Elle: Inferring Isolation Anomalies from Experimental Observations", 2020). Each value must be written
/// only once, or be a growing comma-separated list. Every reported anomaly is real, but an empty result proves nothing.
/// <see cref="LinearizabilityChecker"/> decides the verdict.
/// </summary>
public static class AnomalyFinder
{
    /// <summary>The size limit for the analysis, whose running time is quadratic in the number of operations.</summary>
    public const int OperationsMax = 4000;

    /// <summary>
    /// Returns one example of each kind of anomaly found, the most severe first. The result is empty if there are more
    /// than <see cref="OperationsMax"/> operations.
    /// </summary>
    public static IReadOnlyList<Anomaly> Find(IReadOnlyList<Operation> operations)
    {
        ArgumentNullException.ThrowIfNull(operations);
        if (operations.Count > OperationsMax) return [];
        var versions = ValueOrigins.Of(operations);
        var graph = DependencyGraph.Of(versions);
        var lost = LostUpdate(versions);
        Anomaly?[] found =
        [
            FindCycleAnomaly(graph, AnomalyKind.DirtyWrite, Dependency.WriteWrite, kind =>
                kind == Dependency.WriteWrite),
            DirtyRead(versions),
            FindCycleAnomaly(graph, AnomalyKind.CircularFlow, Dependency.WriteRead, kind =>
                kind != Dependency.ReadWrite),
            lost,
            .. Skews(graph, lost),
        ];
        return [.. found.OfType<Anomaly>()];
    }

    private static Anomaly? FindCycleAnomaly(DependencyGraph graph, AnomalyKind name, Dependency with,
        Func<Dependency, bool> uses) =>
        graph.Edges.Where(e => e.Kind == with).Select(e => graph.FindShortestCycle(e, uses)).OfType<List<Edge>>()
            .MinBy(c => c.Count) is { } circle ? Describe(name, circle) : null;

    private static Anomaly? DirtyRead(ValueOrigins versions)
    {
        foreach (var reader in versions.Committed)
        {
            foreach (var (key, value) in reader.Reads)
            {
                if (!versions.TryFind(key, value, out var origin) || origin.Writer == reader
                    || origin.Fate == ValueOrigins.WriteStatus.Left)
                    continue;
                var why = origin.Fate == ValueOrigins.WriteStatus.Failed
                    ? "it failed, though its value was read by"
                    : "it overwrote this value before it committed, but the value was read by";
                return new Anomaly(AnomalyKind.DirtyRead, [origin.Writer.Operation, reader.Operation], [why]);
            }
        }
        return null;
    }

    private static Anomaly? LostUpdate(ValueOrigins versions)
    {
        var updates = new Dictionary<(string Key, Value Read), ReadWriteSet>();
        foreach (var footprint in versions.Committed)
        {
            foreach (var (key, value) in footprint.Reads)
            {
                if (!versions.IsTraceable(key) || !footprint.Writes.ContainsKey(key)
                    || updates.TryAdd((key, value), footprint))
                    continue;
                return new Anomaly(AnomalyKind.LostUpdate, [updates[(key, value)].Operation, footprint.Operation],
                    [$"it replaced {Value.Of(key)} = {value}", "it replaced the same value"]);
            }
        }
        return null;
    }

    /// <summary>
    /// Finds cycles with read-write dependencies. A cycle with one such dependency is read skew, and a cycle with
    /// several is write skew or a phantom. Cycles that were already reported as a lost update are skipped.
    /// </summary>
    private static IEnumerable<Anomaly?> Skews(DependencyGraph graph, Anomaly? lost)
    {
        var missed = graph.Edges.Where(e => e.Kind == Dependency.ReadWrite).ToList();
        var single =
            missed.Select(e => graph.FindShortestCycle(e, kind => kind != Dependency.ReadWrite)).OfType<List<Edge>>()
                .Where(c => !IsOf(lost, c)).MinBy(c => c.Count);
        yield return single is null ? null : Describe(AnomalyKind.ReadSkew, single);
        var more = missed.Where(e => graph.FindShortestCycle(e, kind => kind != Dependency.ReadWrite) is null)
            .Select(e => graph.FindShortestCycle(e, _ => true)).OfType<List<Edge>>()
            .Where(c => !IsOf(lost, c) && c.Count(e => e.Kind == Dependency.ReadWrite) > 1).ToList();
        var write = more.Where(c => !IsPhantom(c)).MinBy(c => c.Count);
        yield return write is null ? null : Describe(AnomalyKind.WriteSkew, write);
        var phantom = more.Where(IsPhantom).MinBy(c => c.Count);
        yield return phantom is null ? null : Describe(AnomalyKind.Phantom, phantom);
    }

    private static bool IsPhantom(List<Edge> circle) =>
        circle.Exists(e => e.Kind == Dependency.ReadWrite && e.Before.IsAbsent);

    private static bool IsOf(Anomaly? lost, List<Edge> circle) =>
        lost is not null && circle.TrueForAll(e => lost.Operations.Contains(e.From.Operation));

    private static Anomaly Describe(AnomalyKind kind, List<Edge> circle) =>
        new(kind, [.. circle.Select(e => e.From.Operation)],
            [.. circle.Select(e => $"{e.Reason} client {e.To.Operation.Client} at {e.To.Operation.Call}")])
        {
            Edges = [.. circle.Select((e, i) => e.Explain($"T{i + 1}", $"T{((i + 1) % circle.Count) + 1}"))],
        };
}
