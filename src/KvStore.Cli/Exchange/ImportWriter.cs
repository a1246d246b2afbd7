using KvStore.Client;

namespace KvStore.Cli.Exchange;

/// <summary>
/// Writes entries in batches of concurrent puts. Batches run one after another, so that the later entry wins if a key
/// appears twice. <see cref="KvKeyspace.LoadAsync"/> is not used, because its errors do not say which entry failed or
/// which keys were written.
/// </summary>
/// <param name="putOne">Writes a single entry.</param>
internal sealed class ImportWriter(Func<EntryLine, CancellationToken, Task> putOne)
{
    private const int TogetherMax = 4096;
    private const long ImportBatchBytesMax = 4 << 20;

    private readonly Dictionary<(string? Keyspace, KvBytes Key), EntryLine> _waiting = [];
    private long _waitingBytes;

    /// <summary>The number of keys that have been written.</summary>
    public long Written { get; private set; }

    /// <summary>The number of written keys that had a lease in the source.</summary>
    public long HadLease { get; private set; }

    /// <summary>The number of written keys that had Consul flags.</summary>
    public long HadFlags { get; private set; }

    /// <exception cref="CommandException">A key could not be written. The message identifies its line.</exception>
    public async ValueTask AddAsync(EntryLine entry, CancellationToken cancellationToken)
    {
        _waiting[(entry.Keyspace, entry.Key)] = entry;
        _waitingBytes += entry.Key.Length + entry.Value.Length;
        if (_waiting.Count >= TogetherMax || _waitingBytes >= ImportBatchBytesMax)
            await FlushAsync(cancellationToken);
    }

    /// <exception cref="CommandException">A key could not be written. The message identifies its line.</exception>
    public async Task FlushAsync(CancellationToken cancellationToken)
    {
        var puts = _waiting.Values.Select(entry => (Entry: entry, Done: PutAsync(entry, cancellationToken))).ToList();
        _waiting.Clear();
        _waitingBytes = 0;
        await Task.WhenAll(puts.Select(put => put.Done)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Written += puts.Count(put => put.Done.IsCompletedSuccessfully);
        HadLease += puts.Count(put => put.Done.IsCompletedSuccessfully && put.Entry.Lease is not null);
        HadFlags += puts.Count(put => put.Done.IsCompletedSuccessfully && put.Entry.HadFlags);
        foreach (var put in puts) await put.Done;
    }

    private async Task PutAsync(EntryLine entry, CancellationToken cancellationToken)
    {
        try
        {
            await putOne(entry, cancellationToken);
        }
        catch (KvException e)
        {
            throw new CommandException(ExitCodes.Of(e), $"line {entry.Line}: {e.Message}");
        }
    }
}
