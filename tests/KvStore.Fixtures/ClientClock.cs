namespace KvStore.Fixtures;

/// <summary>
/// A <c>TimeProvider</c> that adds offsets to the system clocks. A test can advance the monotonic clock to make distant
/// deadlines expire at once. The monotonic clock also keeps running, so retries still happen after their backoff. The
/// wall clock has a fixed offset, <c>wallClockOff</c>, and is not affected by advancing.
/// </summary>
internal sealed class ClientClock(TimeSpan wallClockOff = default) : TimeProvider
{
    private readonly Lock _gate = new();
    private readonly HashSet<Timer> _set = [];
    private long _ahead;

    public override long GetTimestamp() => System.GetTimestamp() + Volatile.Read(ref _ahead);

    public override DateTimeOffset GetUtcNow() => System.GetUtcNow() + wallClockOff;

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var timer = new Timer(this, callback, state);
        timer.Change(dueTime, period);
        return timer;
    }

    public void Advance(TimeSpan time)
    {
        lock (_gate)
        {
            _ahead += (long)(time.TotalSeconds * TimestampFrequency);
            foreach (var timer in _set) timer.Arm();
        }
    }

    private sealed class Timer : ITimer
    {
        private readonly ClientClock _owner;
        private readonly TimerCallback _callback;
        private readonly object? _state;
        private readonly ITimer _timer;
        private long _due;

        public Timer(ClientClock owner, TimerCallback callback, object? state)
        {
            (_owner, _callback, _state) = (owner, callback, state);
            _timer = System.CreateTimer(static timer => ((Timer)timer!).Fire(), this, Timeout.InfiniteTimeSpan,
                Timeout.InfiniteTimeSpan);
        }

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            if (period != Timeout.InfiniteTimeSpan)
                throw new NotSupportedException("No code under test has periodic timers.");
            lock (_owner._gate)
            {
                _owner._set.Remove(this);
                if (dueTime == Timeout.InfiniteTimeSpan) return _timer.Change(dueTime, period);
                _due = _owner.GetTimestamp() + (long)(dueTime.TotalSeconds * _owner.TimestampFrequency);
                _owner._set.Add(this);
                return Arm();
            }
        }

        public bool Arm()
        {
            var left = _owner.GetElapsedTime(_owner.GetTimestamp(), _due);
            return _timer.Change(left > TimeSpan.Zero ? left : TimeSpan.Zero, Timeout.InfiniteTimeSpan);
        }

        public void Dispose()
        {
            lock (_owner._gate) _owner._set.Remove(this);
            _timer.Dispose();
        }

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }

        private void Fire()
        {
            lock (_owner._gate)
            {
                // The timer may have been changed after this callback was queued, or may have fired slightly early.
                if (!_owner._set.Contains(this)) return;
                if (_due > _owner.GetTimestamp())
                {
                    Arm();
                    return;
                }
                _owner._set.Remove(this);
            }
            _callback(_state);
        }
    }
}
