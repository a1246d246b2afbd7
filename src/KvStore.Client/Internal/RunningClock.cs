namespace KvStore.Client.Internal;

/// <summary>
/// An application's clock, whose timestamps and timers continue in real time while that clock is stopped. The cluster
/// runs in real time, so with a test's stopped clock, no call would be retried and no lease renewed. The date is always
/// the application's. Thread-safe.
/// </summary>
internal sealed class RunningClock(TimeProvider application, TimeProvider real) : TimeProvider
{
    /// <summary>A clock whose timestamp has not changed for this long is stopped, and not just coarse.</summary>
    internal static readonly TimeSpan StoppedAfter = TimeSpan.FromMilliseconds(50);

    private readonly Lock _gate = new();
    private long _lastTimestamp = application.GetTimestamp();

    /// <summary>The real timestamp at which <see cref="_lastTimestamp"/> was first read.</summary>
    private long _unchangedSince = real.GetTimestamp();

    /// <summary>The total length of the stops that have ended.</summary>
    private TimeSpan _earlierStops;

    /// <summary>The total length of all stops. It never decreases.</summary>
    private TimeSpan _allStops;

    public override long TimestampFrequency => application.TimestampFrequency;

    public override TimeZoneInfo LocalTimeZone => application.LocalTimeZone;

    public static TimeProvider Of(TimeProvider time) =>
        time == Ambient.Time || time is RunningClock ? time : new RunningClock(time, Ambient.Time);

    public override DateTimeOffset GetUtcNow() => application.GetUtcNow();

    public override long GetTimestamp() => Read().Timestamp;

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
        new TimerPair(this, application, real, () => callback(state), dueTime, period);

    private (long Timestamp, bool IsStopped) Read()
    {
        // A fake clock may run timer callbacks when it is read, so it is read outside the lock.
        var realNow = real.GetTimestamp();
        var timestamp = application.GetTimestamp();
        lock (_gate)
        {
            if (timestamp != _lastTimestamp)
            {
                _lastTimestamp = timestamp;
                _unchangedSince = realNow;
                _earlierStops = _allStops;
            }

            var stop = real.GetElapsedTime(_unchangedSince, realNow) - StoppedAfter;
            if (_earlierStops + stop > _allStops) _allStops = _earlierStops + stop;
            return (timestamp + (long)(_allStops.TotalSeconds * TimestampFrequency), stop > TimeSpan.Zero);
        }
    }

    /// <summary>The application's timer, and a real one that fires in its place while that clock is stopped.</summary>
    private sealed class TimerPair : ITimer
    {
        private static readonly TimeSpan RecheckMin = TimeSpan.FromMilliseconds(10);

        private readonly Lock _gate = new();
        private readonly RunningClock _clock;
        private readonly Action _callback;
        private readonly ITimer _applicationTimer;
        private readonly ITimer _realTimer;
        private long _setAt;
        private TimeSpan _dueTime;
        private TimeSpan _period;

        /// <summary>Whether the real timer has taken the place of the next tick of the application's timer.</summary>
        private bool _isAhead;

        public TimerPair(RunningClock clock, TimeProvider application, TimeProvider real, Action callback,
            TimeSpan dueTime, TimeSpan period)
        {
            _clock = clock;
            _callback = callback;
            _realTimer = real.CreateTimer(_ => OnRealTick(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
            Reset(dueTime, period);
            _applicationTimer = application.CreateTimer(_ => OnApplicationTick(), null, dueTime, period);
        }

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            Reset(dueTime, period);
            return _applicationTimer.Change(dueTime, period);
        }

        public void Dispose()
        {
            Reset(Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
            _realTimer.Dispose();
            _applicationTimer.Dispose();
        }

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }

        private void Reset(TimeSpan dueTime, TimeSpan period)
        {
            var now = _clock.GetTimestamp();
            lock (_gate)
            {
                _period = period > TimeSpan.Zero ? period : Timeout.InfiniteTimeSpan;
                _isAhead = false;
                SetRealTimer(now, dueTime);
            }
        }

        private void SetRealTimer(long now, TimeSpan dueTime)
        {
            _setAt = now;
            _dueTime = dueTime;
            CheckAfter(dueTime);
        }

        /// <summary>Only a read of the clock notices a stop, so a long wait reads it repeatedly.</summary>
        private void CheckAfter(TimeSpan delay) =>
            _realTimer.Change(delay < StoppedAfter ? delay : StoppedAfter, Timeout.InfiniteTimeSpan);

        private void OnApplicationTick()
        {
            var now = _clock.GetTimestamp();
            lock (_gate)
            {
                var isRepetition = _isAhead;
                _isAhead = false;
                if (isRepetition) return;

                SetRealTimer(now, _period);
            }

            _callback();
        }

        private void OnRealTick()
        {
            var (now, isStopped) = _clock.Read();
            lock (_gate)
            {
                if (_dueTime == Timeout.InfiniteTimeSpan) return;

                var left = _dueTime - _clock.GetElapsedTime(_setAt, now);
                if (left > TimeSpan.Zero || !isStopped)
                {
                    CheckAfter(left > RecheckMin ? left : RecheckMin);
                    return;
                }

                _isAhead = true;
                SetRealTimer(now, _period);
            }

            _callback();
        }
    }
}
