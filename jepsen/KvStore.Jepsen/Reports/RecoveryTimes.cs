using KvStore.Jepsen.Nemeses;
using KvStore.Jepsen.Recording;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Reports;

/// <summary>
/// For each fault, the time that the slowest group needed to serve calls again. The time is measured from the end of
/// the fault. If the group had no pending call then, it is measured from the group's next call.
/// </summary>
/// <param name="Times">The recovery times in ascending order, each with its fault. A fault is omitted if it ended while
/// another fault was active, or if another fault began before the recovery could be measured.</param>
internal sealed record RecoveryTimes(IReadOnlyList<(TimeSpan Time, Fault Fault)> Times)
{
    /// <summary>
    /// The longest acceptable recovery time. It allows for a restart, an election and the clients' retries. It is
    /// higher on a machine that runs other tests at the same time, because nodes restart more slowly there.
    /// </summary>
    public static readonly TimeSpan Allowed = TimeSpan.FromSeconds(Machine.IsBusy ? 30 : 5);

    public static RecoveryTimes None { get; } = new([]);

    public TimeSpan P50 => Times.Count == 0 ? TimeSpan.Zero : Times[Times.Count / 2].Time;

    public TimeSpan Max => Times.Count == 0 ? TimeSpan.Zero : Times[^1].Time;

    /// <summary>An error message if the slowest recovery exceeded the limit, otherwise null.</summary>
    public string? Problem =>
        Max > Allowed
            ? FormattableString.Invariant(
                $"calls succeeded again only {Max.TotalSeconds:0.0} s after the end of \"{Times[^1].Fault.What}\"")
                : null;

    public static RecoveryTimes Of(IReadOnlyList<Fault> faults, IReadOnlyList<Entry> entries, GroupMap groups)
    {
        var calls =
            entries.GroupBy(e => groups.GroupOf(e.Key)).Select(group => group.OrderBy(e => e.Return).ToList()).ToList();
        var end = entries.Select(e => e.Return).DefaultIfEmpty().Max();
        var times = new List<(TimeSpan, Fault)>();
        foreach (var fault in faults)
        {
            if (fault.End is not { } healed
                || faults.Any(
                    other => other != fault && other.Begin <= healed && (other.End ?? long.MaxValue) > healed))
                continue;
            var next = faults.Where(other => other.Begin > healed).Select(other => other.Begin).Append(end).Min();
            var slowest = calls.Max(group => After(group, healed, next));
            if (slowest is { } time) times.Add((time, fault));
        }

        return new RecoveryTimes([.. times.OrderBy(t => t.Item1)]);
    }

    // Returns null if the group received no call, or if the next fault began too early to measure the recovery.
    private static TimeSpan? After(List<Entry> group, long healed, long next)
    {
        var since =
            group.Where(e => e.Return >= healed).Select(e => Math.Max(healed, e.Call)).DefaultIfEmpty(long.MaxValue)
                .Min();
        if (since >= next) return null;
        var success = group.FirstOrDefault(e => e.Return >= healed && e.Outcome == Outcome.Completed)?.Return
            ?? long.MaxValue;
        var time = TimeSpan.FromTicks((Math.Min(success, next) - since) / 100);
        return success <= next || time > Allowed ? time : null;
    }
}
