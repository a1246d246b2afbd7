using KvStore.Backup.Files;
using KvStore.Shared.Transfers;

namespace KvStore.Backup.Restores;

/// <summary>
/// Writes restored entries in batches, and adapts the number of batches in flight to the capacity of the connection to
/// the cluster. The batches may be applied in any order, so a key must be added only once.
/// </summary>
/// <param name="write">Writes one batch, given the path of its file.</param>
/// <param name="time">Measures the latency of a batch.</param>
internal sealed class EntryBatcher(Func<List<BackupEntry>, string, CancellationToken, Task> write, TimeProvider time)
{
    private const int BatchBytes = 512 << 10;
    private const int BatchesMin = 4;

    /// <summary>A smaller entry counts as this size, which bounds the number of puts in flight.</summary>
    private const int EntryBytesMin = 512;

    private readonly TransferWindow _window = new(BatchesMin);
    private readonly Queue<(InFlightPiece Flight, int Entries, Task<TimeSpan> Latency)> _inFlight = new();
    private List<BackupEntry> _batch = [];
    private long _batchBytes;

    /// <summary>The number of entries in the batches that the cluster has acknowledged.</summary>
    public long Written { get; private set; }

    /// <exception cref="KvBackupException">An entry could not be written.</exception>
    public async ValueTask AddAsync(BackupEntry entry, string path, CancellationToken cancellationToken)
    {
        _batch.Add(entry);
        _batchBytes += Math.Max(EntryBytesMin, entry.Key.Length + entry.Value.Length);
        if (_batchBytes >= BatchBytes) await SendAsync(path, cancellationToken).ConfigureAwait(false);
    }

    /// <summary>
    /// Sends the added entries. It waits only until the limit on batches in flight allows that, and not for the
    /// response. Call it after each file.
    /// </summary>
    /// <exception cref="KvBackupException">An entry could not be written.</exception>
    public async Task SendAsync(string path, CancellationToken cancellationToken)
    {
        if (_batch.Count == 0) return;
        while (_inFlight.TryPeek(out var oldest) && (oldest.Latency.IsCompleted || !_window.HasRoom))
            await TakeOldestAsync().ConfigureAwait(false);
        _inFlight.Enqueue((_window.Send(_batchBytes), _batch.Count, MeasureAsync(_batch, path, cancellationToken)));
        (_batch, _batchBytes) = ([], 0);
    }

    /// <summary>Waits until every sent entry is written.</summary>
    /// <exception cref="KvBackupException">An entry could not be written.</exception>
    public async Task DrainAsync()
    {
        while (_inFlight.Count > 0) await TakeOldestAsync().ConfigureAwait(false);
    }

    /// <summary>
    /// After a failure, waits until no put is in flight. Further failures are ignored, because the caller reports the
    /// first one.
    /// </summary>
    public async Task AbandonAsync()
    {
        while (_inFlight.Count > 0) await TakeOldestAsync().ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task<TimeSpan> MeasureAsync(List<BackupEntry> batch, string path, CancellationToken cancellationToken)
    {
        var sentAt = time.GetTimestamp();
        await write(batch, path, cancellationToken).ConfigureAwait(false);
        return time.GetElapsedTime(sentAt);
    }

    private async Task TakeOldestAsync()
    {
        var (flight, entries, latency) = _inFlight.Dequeue();
        _window.Acknowledge(flight, await latency.ConfigureAwait(false), distance: TimeSpan.MaxValue);
        Written += entries;
    }
}
