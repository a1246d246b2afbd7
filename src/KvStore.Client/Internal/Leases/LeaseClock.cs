using KvStore.Protocol.Platform;

namespace KvStore.Client.Internal.Leases;

/// <summary>
/// The clock of leases, whose timestamps and timers count the time for which the machine sleeps. The system's timers
/// stop during sleep, and no portable event reports the wake-up. While timers exist, a periodic check therefore looks
/// for a gap in the time, and then sets them all again. Thread-safe.
/// </summary>
internal sealed class LeaseClock : TimeProvider
{
    internal static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan GapMin = TimeSpan.FromMilliseconds(20);
#pragma warning disable RS0030 // Only the real clock needs this class.
    private static readonly TimeProvider SystemTime = System;
#pragma warning restore RS0030
    private static readonly LeaseClock Real = new(SystemTime, BootClock.Nanoseconds);

    private readonly Lock _gate = new();
    private readonly HashSet<Alarm> _alarms = [];
    private readonly TimeProvider _timers;
    private readonly Func<long> _nanoseconds;
    private readonly ITimer _check;
    /// <summary>When the next check was scheduled, or null if the checks have stopped.</summary>
    private long? _checkedAt;

    /// <param name="timers">Creates timers that may stop during sleep.</param>
    /// <param name="nanoseconds">Reads a monotonic clock that continues during sleep.</param>
    internal LeaseClock(TimeProvider timers, Func<long> nanoseconds)
    {
        (_timers, _nanoseconds) = (timers, nanoseconds);
        using (ExecutionContext.SuppressFlow())
            _check = timers.CreateTimer(_ => Check(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    public override long TimestampFrequency => 1_000_000_000;

    /// <summary>Returns the clock for a client's leases. A fake or simulated clock is used as it is.</summary>
    public static TimeProvider Of(KvClient client) =>
        client.Options.TimeProvider == SystemTime && BootClock.IsSupported ? Real : client.Options.TimeProvider;

    public override long GetTimestamp() => _nanoseconds();

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var alarm = new Alarm(this, callback, state);
        alarm.Change(dueTime, period);
        return alarm;
    }

    private void Check()
    {
        lock (_gate)
        {
            var (previous, now) = (_checkedAt!.Value, GetTimestamp());
            if (GetElapsedTime(previous, now) > CheckInterval + GapMin)
                foreach (var alarm in _alarms) alarm.Arm();
            _checkedAt = _alarms.Count > 0 ? now : null;
            if (_checkedAt is not null) _check.Change(CheckInterval, Timeout.InfiniteTimeSpan);
        }
    }

    private sealed class Alarm : ITimer
    {
        private readonly LeaseClock _clock;
        private readonly ITimer _timer;
        private long _setAt;
        private TimeSpan _delay;
        private bool _isDisposed;

        public Alarm(LeaseClock clock, TimerCallback callback, object? state) =>
            (_clock, _timer) = (clock, clock._timers.CreateTimer(_ =>
            {
                if (Unregister()) callback(state);
            }, null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan));

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            if (period != Timeout.InfiniteTimeSpan) throw new NotSupportedException("Leases have no periodic timers.");
            lock (_clock._gate)
            {
                if (_isDisposed) return false;
                (_setAt, _delay) = (_clock.GetTimestamp(), dueTime);
                if (dueTime == Timeout.InfiniteTimeSpan) _clock._alarms.Remove(this);
                else _clock._alarms.Add(this);
                if (_clock._checkedAt is null)
                {
                    _clock._checkedAt = _setAt;
                    _clock._check.Change(CheckInterval, Timeout.InfiniteTimeSpan);
                }
                return _timer.Change(dueTime, period);
            }
        }

        public void Arm()
        {
            var left = _delay - _clock.GetElapsedTime(_setAt);
            _timer.Change(left > TimeSpan.Zero ? left : TimeSpan.Zero, Timeout.InfiniteTimeSpan);
        }

        public void Dispose()
        {
            lock (_clock._gate) _isDisposed = true;
            Unregister();
            _timer.Dispose();
        }

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }

        private bool Unregister()
        {
            lock (_clock._gate) return _clock._alarms.Remove(this);
        }
    }
}
