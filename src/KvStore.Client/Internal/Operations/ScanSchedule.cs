namespace KvStore.Client.Internal.Operations;

/// <summary>
/// Spaces out the searches of a long queue for expired operations. With a search on every tick of the deadline timer,
/// a backlog of 100,000 operations would occupy a core. A short queue is searched on every tick.
/// </summary>
internal struct ScanSchedule
{
    private const int OperationsPerTick = 4096, TicksPerSecond = 100;

    private long _scannedAt;

    /// <summary>Returns whether the caller must search now.</summary>
    public bool TryBegin(long now, int operations, TimeProvider time)
    {
        var interval = operations / OperationsPerTick * time.TimestampFrequency / TicksPerSecond;
        if (interval > 0 && now < _scannedAt + interval) return false;
        _scannedAt = now;
        return true;
    }
}
