using KvStore.Jepsen.Nemeses;

namespace KvStore.Jepsen.Workloads.Liveness;

/// <summary>How long a client may have to wait.</summary>
/// <param name="Call">The longest duration of a call.</param>
/// <param name="Watch">The longest time for which an open watch may withhold an acknowledged write.</param>
internal sealed record ProgressLimits(TimeSpan Call, TimeSpan Watch)
{
    private static readonly TimeSpan Tolerance = TimeSpan.FromSeconds(Machine.IsBusy ? 8 : 3);

    /// <summary>
    /// Returns the limits of a run with the given nemeses. Every API has a default deadline of 10 s. A lagging
    /// replica closes its watches within 12 s. The SDK leaves a silent replica after 17 s, and may retry it for 5 s.
    /// </summary>
    public static ProgressLimits Under(IEnumerable<string> nemeses) => new(TimeSpan.FromSeconds(10) + Tolerance,
        TimeSpan.FromSeconds(nemeses.All(name => name == StallNemesis.FaultName) ? 12 : 22) + Tolerance);
}
