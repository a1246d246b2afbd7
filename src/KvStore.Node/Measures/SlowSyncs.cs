using KvStore.Raft;

namespace KvStore.Node.Measures;

/// <summary>The recent periods in which the node's disk was slow. Only the WAL writer adds to them.</summary>
internal sealed class SlowSyncs
{
    public static readonly TimeSpan Threshold = TimeSpan.FromMilliseconds(50);

    private const int PeriodsMax = 128;
    private const long Idle = long.MinValue;
    private static readonly TimeSpan GapMax = TimeSpan.FromSeconds(1), PeriodMax = TimeSpan.FromSeconds(10);

    private readonly List<SlowSyncPeriod> _periods = [];
    private long _runningSince = Idle;

    public void Begin(MonotonicTime now) => Volatile.Write(ref _runningSince, now.Nanoseconds);

    public void End(MonotonicTime now)
    {
        var begin = new MonotonicTime(_runningSince);
        if (now - begin < Threshold)
        {
            Volatile.Write(ref _runningSince, Idle);
            return;
        }
        lock (_periods)
        {
            _runningSince = Idle;
            if (_periods is [.., var last] && begin - last.End < GapMax && begin - last.Begin < PeriodMax)
            {
                var longest = now - begin > last.Longest ? now - begin : last.Longest;
                _periods[^1] = new SlowSyncPeriod(last.Begin, now, last.Syncs + 1, longest);
                return;
            }
            if (_periods.Count == PeriodsMax) _periods.RemoveAt(0);
            _periods.Add(new SlowSyncPeriod(begin, now, 1, now - begin));
        }
    }

    /// <summary>Returns the periods, oldest first.</summary>
    public List<SlowSyncPeriod> Read(MonotonicTime now)
    {
        lock (_periods)
        {
            var begin = new MonotonicTime(Volatile.Read(ref _runningSince));
            return begin.Nanoseconds == Idle || now - begin < Threshold
                ? [.. _periods] : [.. _periods, new SlowSyncPeriod(begin, now, 1, now - begin) { IsRunning = true }];
        }
    }
}
