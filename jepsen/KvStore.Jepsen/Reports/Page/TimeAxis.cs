using static System.FormattableString;

namespace KvStore.Jepsen.Reports.Page;

/// <summary>Labels the times of some operations as seconds, or as logical times.</summary>
internal sealed record TimeAxis(bool IsLogical)
{
    // A history file does not state its unit. No call to a store takes less than a microsecond, so shorter durations
    // are not nanoseconds, but come from a counter of events.
    private const long RealDurationMin = 1_000;

    public string Name => IsLogical ? "logical time" : "time";

    public static TimeAxis Of(IEnumerable<TimelineBar> bars)
    {
        var durations = bars.Select(bar => bar.Return - bar.Call).OfType<long>().Order().ToList();
        return new TimeAxis(durations.Count > 0 && durations[durations.Count / 2] < RealDurationMin);
    }

    public string Format(long? time) => time is not { } known ? "never"
        : IsLogical ? Invariant($"{known}") : Invariant($"{known / 1e9m:0.000000} s");
}
