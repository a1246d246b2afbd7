namespace KvStore.Jepsen.Network;

/// <summary>
/// The permanent distance of one direction between two regions. Bytes leave one after another at the bandwidth, and
/// then travel concurrently, so the delay does not limit throughput. Thread-safe.
/// </summary>
/// <param name="delay">The least time that bytes travel.</param>
/// <param name="jitter">The greatest random addition to the delay.</param>
/// <param name="bytesPerSecond">The bandwidth that all connections share, or 0 for no limit.</param>
internal sealed class LongPath(TimeSpan delay, TimeSpan jitter, long bytesPerSecond)
{
    private readonly Lock _gate = new();
    private TimeSpan _freeAt;

    /// <summary>Reserves the path, and returns when the last byte has left and when it arrives.</summary>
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
