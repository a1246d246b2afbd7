namespace KvStore.Jepsen.Network;

/// <summary>
/// Simulates the latency and bandwidth of one direction between two regions. Chunks are sent one after another at the
/// rate that the bandwidth allows. Any number of chunks can be in flight at once, so the latency does not limit
/// throughput. Thread-safe.
/// </summary>
/// <param name="delay">The minimum one-way delay.</param>
/// <param name="jitter">The maximum random addition to the delay.</param>
/// <param name="bytesPerSecond">The bandwidth that all connections share, or 0 for no limit.</param>
internal sealed class InterRegionPath(TimeSpan delay, TimeSpan jitter, long bytesPerSecond)
{
    private readonly Lock _gate = new();
    private TimeSpan _freeAt;

    /// <summary>Reserves bandwidth, and returns the times at which the last byte is sent and arrives.</summary>
    public (TimeSpan Left, TimeSpan Arrives) Send(int bytes, TimeSpan now)
    {
        lock (_gate)
        {
            if (_freeAt < now) _freeAt = now;
            if (bytesPerSecond > 0) _freeAt += TimeSpan.FromSeconds((double)bytes / bytesPerSecond);
            return (_freeAt, _freeAt + delay + (jitter * Random.Shared.NextDouble()));
        }
    }
}
