using KvStore.Backup.Files;
using KvStore.Shared.Transfers;
using KvStore.Shared.Writes;

namespace KvStore.Backup.Restores;

/// <summary>
/// Writes restored entries in batches, and adapts the number of batches in flight to the capacity of the connection to
/// the cluster. The batches may be applied in any order, so a key must be added only once.
/// </summary>
internal sealed class EntryBatcher
{
    private const int BatchBytes = 512 << 10;
    private const int BatchesMin = 4;

    /// <summary>The minimum size that an entry counts for in a batch. It bounds the number of puts in flight.</summary>
    private const int EntryBytesMin = 512;

    private readonly Func<List<BackupEntry>, string, CancellationToken, Task> _write;
    private readonly TimeProvider _time;
    private readonly TransferWindow _capacity = new(BatchesMin);
    private readonly SlidingWindow _window;
    private List<BackupEntry> _batch = [];
    private long _batchBytes;

    /// <param name="write">Writes one batch, given the path of its file.</param>
    /// <param name="time">Measures the latency of a batch.</param>
    public EntryBatcher(Func<List<BackupEntry>, string, CancellationToken, Task> write, TimeProvider time) =>
        (_write, _time, _window) = (write, time, new SlidingWindow((_, _) => _capacity.HasRoom));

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
    /// Sends the entries that have been added. The call waits until the limit on batches in flight permits another
    /// batch, but does not wait for the cluster's response. Call it after each file.
    /// </summary>
    /// <exception cref="KvBackupException">An entry could not be written.</exception>
    public async Task SendAsync(string path, CancellationToken cancellationToken)
    {
        if (_batch.Count == 0) return;
        await _window.WaitForRoomAsync().ConfigureAwait(false);
        var (flight, entries) = (_capacity.Send(_batchBytes), _batch.Count);
        var latency = MeasureAsync(_batch, path, cancellationToken);
        _window.Add(latency, _batchBytes, () =>
        {
            _capacity.Acknowledge(flight, latency.Result, distance: TimeSpan.MaxValue);
            Written += entries;
        });
        (_batch, _batchBytes) = ([], 0);
    }

    /// <summary>Waits until every sent entry is written.</summary>
    /// <exception cref="KvBackupException">An entry could not be written.</exception>
    public Task DrainAsync() => _window.DrainAsync();

    private async Task<TimeSpan> MeasureAsync(List<BackupEntry> batch, string path, CancellationToken cancellationToken)
    {
        var sentAt = _time.GetTimestamp();
        await _write(batch, path, cancellationToken).ConfigureAwait(false);
        return _time.GetElapsedTime(sentAt);
    }
}
