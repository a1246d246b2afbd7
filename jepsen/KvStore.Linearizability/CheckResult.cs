using KvStore.Linearizability.Anomalies;

namespace KvStore.Linearizability;

/// <summary>The verdict of a check and its evidence. <see cref="ToString"/> formats them as a report.</summary>
public sealed record CheckResult
{
    public required Verdict Verdict { get; init; }

    public required History History { get; init; }

    /// <summary>The evidence of the violation, which is set if and only if the history is not linearizable.</summary>
    public Violation? Violation { get; init; }

    /// <summary>The key of the first operation that cannot be linearized, or null if there is none.</summary>
    public string? Key => Violation?.Key;

    /// <summary>The first operation that cannot be linearized, or null if there is none.</summary>
    public Operation? Operation => Violation?.Operation;

    /// <summary>
    /// Classifies the violation as isolation anomalies. The result is empty unless the violation's keys are used by
    /// transactions and their values can be traced to their writers. The result is not cached.
    /// </summary>
    public IReadOnlyList<Anomaly> FindAnomalies()
    {
        if (Violation is not { } violation) return [];
        var involved = History.On(violation.Keys).ToList();
        return involved.Exists(o => o.Transaction is not null) ? AnomalyFinder.Find(involved) : [];
    }

    /// <summary>The keys on which the check gave up. The list is empty for a linearizable history.</summary>
    public required IReadOnlyList<UndecidedKeys> Unresolved { get; init; }

    /// <summary>
    /// The number of components that were checked independently. A component is a single key, or a set of keys that
    /// transactions connect.
    /// </summary>
    public required int ComponentCount { get; init; }

    /// <summary>The number of state transitions that were tried.</summary>
    public required long Steps { get; init; }

    /// <summary>The peak memory use of the search.</summary>
    public required long PeakMemoryBytes { get; init; }

    /// <summary>The verdict and the size of the history, as one line.</summary>
    public string Summary => $"{Verdict}: {History.Operations.Count} operations ({History.CompletedCount} completed), "
        + $"{ComponentCount} independent keys or sets of keys";

    /// <summary>
    /// Returns a summary line, followed by the evidence unless the verdict is <see cref="Verdict.Linearizable"/>.
    /// </summary>
    public override string ToString() => ResultText.Describe(this);
}
