namespace KvStore.Backup.Progress;

/// <summary>Counts processed bytes, reports progress and enforces a rate limit. Thread-safe.</summary>
/// <param name="time">The clock.</param>
/// <param name="totalBytes">The expected total.</param>
/// <param name="bytesPerSecondMax">The rate limit, or 0 for none.</param>
/// <param name="progress">Receives the reports, one at a time.</param>
internal sealed class ProgressMeter(TimeProvider time, long totalBytes, long bytesPerSecondMax,
    IProgress<KvBackupProgress>? progress)
{
    private readonly Lock _gate = new();
    private readonly long _started = time.GetTimestamp();
    private long _bytes;

    /// <summary>Adds processed bytes, and waits until the rate limit permits them.</summary>
    public Task AddAsync(long bytes, CancellationToken cancellationToken)
    {
        lock (_gate)
        {
            _bytes += bytes;
            var elapsed = time.GetElapsedTime(_started);
            // Report at least the processed bytes as the total, because concurrent writes can make the data larger than
            // expected.
            progress?.Report(new KvBackupProgress(_bytes, Math.Max(totalBytes, _bytes), elapsed));
            if (bytesPerSecondMax == 0) return Task.CompletedTask;
            var ahead = TimeSpan.FromSeconds((double)_bytes / bytesPerSecondMax) - elapsed;
            return ahead > TimeSpan.Zero ? Task.Delay(ahead, time, cancellationToken) : Task.CompletedTask;
        }
    }
}
