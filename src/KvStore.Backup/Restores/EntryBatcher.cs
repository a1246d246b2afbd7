using KvStore.Backup.Files;
using KvStore.Client;

namespace KvStore.Backup.Restores;

/// <summary>Collects restored entries and writes them concurrently, in batches of bounded size.</summary>
/// <param name="put">Writes one entry.</param>
internal sealed class EntryBatcher(Func<BackupEntry, CancellationToken, Task> put)
{
    private const int BatchEntriesMax = 4096;
    private const long BatchBytesMax = 4 << 20;

    private readonly List<BackupEntry> _batch = [];
    private long _batchBytes;

    /// <summary>The number of entries that the cluster has acknowledged.</summary>
    public long Written { get; private set; }

    /// <exception cref="KvException">An entry could not be written.</exception>
    public async ValueTask AddAsync(BackupEntry entry, CancellationToken cancellationToken)
    {
        _batch.Add(entry);
        _batchBytes += entry.Key.Length + entry.Value.Length;
        if (_batch.Count >= BatchEntriesMax || _batchBytes >= BatchBytesMax)
            await FlushAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <exception cref="KvException">An entry could not be written.</exception>
    public async Task FlushAsync(CancellationToken cancellationToken)
    {
        var puts = _batch.ConvertAll(entry => put(entry, cancellationToken));
        _batch.Clear();
        _batchBytes = 0;
        try
        {
            await Task.WhenAll(puts).ConfigureAwait(false);
        }
        finally
        {
            Written += puts.Count(task => task.IsCompletedSuccessfully);
        }
    }
}
