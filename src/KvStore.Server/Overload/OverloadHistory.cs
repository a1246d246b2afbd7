using KvStore.Node.Measures;
using KvStore.Raft;

namespace KvStore.Server.Overload;

/// <summary>Counts the calls that a saturated node has recently delayed or refused. Not thread-safe.</summary>
internal sealed class OverloadHistory
{
    public const int WindowSeconds = 10;

    /// <summary>A burst also waits, so delays without a refusal are an overload only if they last.</summary>
    private const int DelayedSecondsMin = 8;

    /// <summary>It bounds the memory. A large source is almost certainly among the first ones of a second.</summary>
    private const int SourcesPerSecondMax = 1024;

    private readonly Second?[] _seconds = new Second?[WindowSeconds];

    /// <summary>Counts a call that has found no room, whether it waits or is refused.</summary>
    public void AddExcess(WaitingCall call, MonotonicTime now)
    {
        var second = SecondAt(now);
        second.ExcessUnits += call.Cost.Units;
        if (second.UnitsBySource.TryGetValue(call.Origin, out var units)
            || second.UnitsBySource.Count < SourcesPerSecondMax)
            second.UnitsBySource[call.Origin] = units + call.Cost.Units;
    }

    public void AddRefusal(MonotonicTime now) => SecondAt(now).HasRefusals = true;

    /// <summary>Returns null if the node has not been overloaded within the window.</summary>
    public OverloadReport? Read(MonotonicTime now)
    {
        var recent = _seconds.OfType<Second>().Where(second => NumberOf(now) - second.Number < WindowSeconds).ToList();
        var isOverloaded = recent.Count >= DelayedSecondsMin || recent.Exists(second => second.HasRefusals);
        var excess = recent.Sum(second => second.ExcessUnits);
        if (excess == 0 || !isOverloaded) return null;

        var (source, units) = recent.SelectMany(second => second.UnitsBySource)
            .AggregateBy(each => each.Key, 0L, (sum, each) => sum + each.Value)
            .MaxBy(each => each.Value);
        return new OverloadReport(recent.Count, source, (double)units / excess);
    }

    private static long NumberOf(MonotonicTime time) => (long)(time - default(MonotonicTime)).TotalSeconds;

    private Second SecondAt(MonotonicTime now)
    {
        var number = NumberOf(now);
        ref var second = ref _seconds[(ulong)number % WindowSeconds];
        if (second?.Number != number) second = new Second(number);
        return second;
    }

    private sealed class Second(long number)
    {
        public long Number => number;

        public long ExcessUnits { get; set; }

        public bool HasRefusals { get; set; }

        public Dictionary<CallOrigin, long> UnitsBySource { get; } = [];
    }
}

/// <summary>The overload of a node within the last <see cref="OverloadHistory.WindowSeconds"/>.</summary>
/// <param name="Seconds">The number of seconds in which calls were delayed or refused.</param>
/// <param name="Source">The user and the client that have sent most of the delayed and refused work.</param>
/// <param name="Share">Their fraction of that work.</param>
internal sealed record OverloadReport(int Seconds, CallOrigin Source, double Share);
