using KvStore.Raft;

namespace KvStore.Node.Health;

/// <summary>
/// Measures how long the WAL writer takes for a batch, from the moment at which it could have begun. Thread-safe.
/// </summary>
internal sealed class SyncMeter
{
    private const long Idle = long.MinValue;

    /// <summary>A larger batch counts with its time per this many bytes, so that a busy disk is not slow.</summary>
    private const double BatchBytes = 1 << 20;

    private readonly TimeSpan[] _latest = new TimeSpan[16];
    private int _count;
    private long _requestedAt = Idle, _beganAt = Idle, _endedAt = Idle;

    /// <summary>Records that work waits for the writer. Call it before waking the writer.</summary>
    public void Requested(MonotonicTime now) => Interlocked.CompareExchange(ref _requestedAt, now.Nanoseconds, Idle);

    /// <summary>The writer calls it before it takes the waiting work.</summary>
    public void BeginIteration(MonotonicTime now)
    {
        var requested = Interlocked.Exchange(ref _requestedAt, Idle);
        Volatile.Write(ref _beganAt, requested == Idle ? now.Nanoseconds : Math.Max(requested, _endedAt));
    }

    public void Synced(long bytes, MonotonicTime now)
    {
        var duration = (now - new MonotonicTime(_beganAt)) / Math.Max(1, bytes / BatchBytes);
        lock (_latest) _latest[_count++ % _latest.Length] = duration;
    }

    public void EndIteration(MonotonicTime now)
    {
        Volatile.Write(ref _endedAt, now.Nanoseconds);
        Volatile.Write(ref _beganAt, Idle);
    }

    /// <summary>Returns the age of the writer's current work, or zero if it has none.</summary>
    public TimeSpan PendingAt(MonotonicTime now)
    {
        var since = Volatile.Read(ref _beganAt);
        if (since == Idle && Volatile.Read(ref _requestedAt) is not Idle and var requested)
            since = Math.Max(requested, Volatile.Read(ref _endedAt));
        return since == Idle || now.Nanoseconds < since ? TimeSpan.Zero : now - new MonotonicTime(since);
    }

    /// <summary>Returns the number of syncs since the last call, and the median of the latest of them.</summary>
    public (int Syncs, TimeSpan Median) Take()
    {
        lock (_latest)
        {
            var (syncs, kept) = (_count, Math.Min(_count, _latest.Length));
            _count = 0;
            _latest.AsSpan(0, kept).Sort();
            return (syncs, syncs == 0 ? TimeSpan.Zero : _latest[(kept - 1) / 2]);
        }
    }
}
