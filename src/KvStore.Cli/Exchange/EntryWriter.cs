using KvStore.Client;

namespace KvStore.Cli.Exchange;

/// <summary>Puts keys, many at once. Of two lines with the same key the later one counts.</summary>
/// <param name="putOne">Puts one.</param>
internal sealed class EntryWriter(Func<EntryLine, CancellationToken, Task> putOne)
{
    private const int TogetherMax = 4096;
    private const long BytesTogetherMax = 4 << 20;

    private readonly Dictionary<(string? Keyspace, KvBytes Key), EntryLine> _waiting = [];
    private long _waitingBytes;

    /// <summary>Keys that are written.</summary>
    public long Written { get; private set; }

    /// <summary>Those of them that had a lease where they come from.</summary>
    public long HadLease { get; private set; }

    /// <summary>The number of written keys that had Consul flags.</summary>
    public long HadFlags { get; private set; }

    /// <exception cref="CommandException">A key could not be written; its line is named.</exception>
    public async ValueTask AddAsync(EntryLine entry, CancellationToken cancellationToken)
    {
        _waiting[(entry.Keyspace, entry.Key)] = entry;
        _waitingBytes += entry.Key.Length + entry.Value.Length;
        if (_waiting.Count >= TogetherMax || _waitingBytes >= BytesTogetherMax)
            await FlushAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <exception cref="CommandException">As <see cref="AddAsync"/>.</exception>
    public async Task FlushAsync(CancellationToken cancellationToken)
    {
        var puts = _waiting.Values.Select(entry => (Entry: entry, Done: PutAsync(entry, cancellationToken))).ToList();
        _waiting.Clear();
        _waitingBytes = 0;
        await Task.WhenAll(puts.Select(put => put.Done)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Written += puts.Count(put => put.Done.IsCompletedSuccessfully);
        HadLease += puts.Count(put => put.Done.IsCompletedSuccessfully && put.Entry.Lease is not null);
        HadFlags += puts.Count(put => put.Done.IsCompletedSuccessfully && put.Entry.HadFlags);
        foreach (var put in puts) await put.Done.ConfigureAwait(false);
    }

    private async Task PutAsync(EntryLine entry, CancellationToken cancellationToken)
    {
        try
        {
            await putOne(entry, cancellationToken).ConfigureAwait(false);
        }
        catch (KvException e)
        {
            throw new CommandException(ExitCodes.Of(e), $"line {entry.Line}: {e.Message}");
        }
    }
}
