using KvStore.Client;

namespace KvStore.Cli.Exchange;

/// <summary>
/// Collects entries and writes them with bulk loads. The loads run one after another, so that the later entry wins if a
/// key appears twice.
/// </summary>
/// <param name="defaultKeyspace">The keyspace of the entries that name none.</param>
/// <param name="lifetimes">Leaves out the entries that must not be written.</param>
internal sealed class ImportWriter(IKvClient client, string defaultKeyspace, LifetimeCheck lifetimes)
{
    private const int EntriesMax = 4096;
    private const long BytesMax = 4 << 20;

    private readonly Dictionary<(string Keyspace, KvBytes Key), EntryLine> _waiting = [];
    private long _waitingBytes;

    /// <summary>The number of keys that are known to have been written.</summary>
    public long Written { get; private set; }

    /// <summary>The number of written keys that had Consul flags.</summary>
    public long HadFlags { get; private set; }

    /// <exception cref="CommandException">A key could not be written. The message identifies its line.</exception>
    public async ValueTask AddAsync(EntryLine entry, CancellationToken cancellationToken)
    {
        _waiting[(KeyspaceOf(entry), entry.Key)] = entry;
        _waitingBytes += entry.Key.Length + entry.Value.Length;
        if (_waiting.Count >= EntriesMax || _waitingBytes >= BytesMax) await FlushAsync(cancellationToken);
    }

    /// <exception cref="CommandException">A key could not be written. The message identifies its line.</exception>
    public async Task FlushAsync(CancellationToken cancellationToken)
    {
        // The TTLs are computed last, because the input may have paused while the entries were waiting.
        EntryLine[] entries = [.. Admit(_waiting.Values)];
        _waiting.Clear();
        _waitingBytes = 0;
        try
        {
            await LoadAsync(entries, cancellationToken);
        }
        catch (KvException e) when (e.IsTransient || e.OutcomeUnknown)
        {
            throw Failed(entries[0], e);
        }
        catch (KvException)
        {
            // A refused load does not say which entry was refused or which were written, so repeat it key by key.
            var loads = Array.ConvertAll(entries, entry => LoadOneAsync(entry, cancellationToken));
            await Task.WhenAll(loads).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            Count(entries.Where((_, i) => loads[i].IsCompletedSuccessfully));
            foreach (var load in loads) await load;
            return;
        }
        Count(entries);
    }

    private static CommandException Failed(EntryLine entry, KvException cause) =>
        new(ExitCodes.Of(cause), $"line {entry.Line}: {cause.Message}");

    private IEnumerable<EntryLine> Admit(IEnumerable<EntryLine> entries)
    {
        foreach (var entry in entries)
            if (lifetimes.Admit(entry) is { } admitted) yield return admitted;
    }

    private string KeyspaceOf(EntryLine entry) => entry.Keyspace ?? defaultKeyspace;

    private Task LoadAsync(EntryLine[] entries, CancellationToken cancellationToken) =>
        Task.WhenAll(entries.GroupBy(KeyspaceOf).Select(async keyspace =>
        {
            var load = keyspace
                .Select(entry => new KvLoadEntry(entry.Key, entry.Value) { TimeToLive = entry.TimeToLive }).ToList();
            load.Sort(static (a, b) => a.Key.Span.SequenceCompareTo(b.Key.Span));
            await client.Keyspace(keyspace.Key).LoadAsync(load, cancellationToken);
        }));

    private async Task LoadOneAsync(EntryLine entry, CancellationToken cancellationToken)
    {
        try
        {
            await LoadAsync([entry], cancellationToken);
        }
        catch (KvException e)
        {
            throw Failed(entry, e);
        }
    }

    private void Count(IEnumerable<EntryLine> written)
    {
        foreach (var entry in written)
        {
            Written++;
            if (entry.HadFlags) HadFlags++;
        }
    }
}
