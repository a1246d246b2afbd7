namespace KvStore.Linearizability.Lists;

/// <summary>The verdict of <see cref="ListAppendChecker"/> and its evidence.</summary>
/// <param name="History">The history that was checked.</param>
/// <param name="Anomalies">One example of each kind of anomaly that was found, the most severe first.</param>
/// <param name="Obstacle">Why the history is not a list-append history, or null if it is one.</param>
public sealed record ListAppendResult(History History, IReadOnlyList<ListAnomaly> Anomalies, string? Obstacle)
{
    /// <summary>The verdict, which is <see cref="Verdict.Unknown"/> if there is an <see cref="Obstacle"/>.</summary>
    public Verdict Verdict =>
        Obstacle is not null ? Verdict.Unknown : Anomalies.Count > 0 ? Verdict.NotLinearizable : Verdict.Linearizable;

    /// <summary>A summary line, followed by the anomalies.</summary>
    public override string ToString()
    {
        var finding = Obstacle is not null ? $"not a list-append history: {Obstacle}"
            : Anomalies.Count == 0 ? "no anomalies"
            : string.Join(", ", Anomalies.Select(anomaly => anomaly.Name));
        var summary = $"{Verdict}: {History.Operations.Count} operations ({History.CompletedCount} completed), ";
        return string.Join(Environment.NewLine, [summary + finding, .. Anomalies.Select(each => each.ToString())]);
    }
}
