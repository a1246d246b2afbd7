using System.Globalization;

namespace KvStore.Backup.Progress;

/// <summary>Keeps work to a rate, and says now and then when it will be done.</summary>
/// <param name="time">The clock.</param>
/// <param name="bytesTotal">As far as is known.</param>
/// <param name="bytesPerSecondMax">0: no limit.</param>
/// <param name="tell">Takes a line for the user.</param>
internal sealed class ProgressMeter(TimeProvider time, long bytesTotal, long bytesPerSecondMax, Action<string> tell)
{
    private static readonly TimeSpan TellEvery = TimeSpan.FromSeconds(5);

    private readonly long _started = time.GetTimestamp();
    private TimeSpan _told;
    private long _bytes;

    /// <summary>Waits until so much may have been done.</summary>
    public async Task DoneAsync(long bytes, CancellationToken cancellationToken)
    {
        _bytes += bytes;
        var elapsed = time.GetElapsedTime(_started);
        if (elapsed - _told >= TellEvery && _bytes > 0)
        {
            _told = elapsed;
            tell(Describe(elapsed));
        }
        if (bytesPerSecondMax == 0) return;
        var ahead = TimeSpan.FromSeconds((double)_bytes / bytesPerSecondMax) - elapsed;
        if (ahead > TimeSpan.Zero) await Task.Delay(ahead, time, cancellationToken).ConfigureAwait(false);
    }

    private string Describe(TimeSpan elapsed)
    {
        // What is written meanwhile makes it more than was known.
        var total = Math.Max(bytesTotal, _bytes);
        var end = time.GetLocalNow() + elapsed * ((double)(total - _bytes) / _bytes);
        return string.Create(CultureInfo.InvariantCulture,
            $"{_bytes >> 20} of {total >> 20} MiB, {100.0 * _bytes / total:0} %, done at {end:HH:mm:ss}");
    }
}
