using System.Runtime.CompilerServices;
using KvStore.Client.Internal.Transactions.Turns;
using KvStore.Client.Internal.Updates;
using KvStore.Client.Transactions;
using KvStore.Shared.Updates;

namespace KvStore.Client.Internal.Transactions;

/// <summary>
/// One execution of the function that the application passed to <c>RunAsync</c> (the transaction's body). The attempt
/// records what the function reads, and buffers its writes until the commit.
/// </summary>
/// <param name="run">The settings of the <c>RunAsync</c> call that makes this attempt.</param>
/// <param name="number">The attempt's number, from 1.</param>
/// <param name="hotKeys">The client's table of contended keys, or null if the attempt must not queue for such
/// keys.</param>
/// <param name="turn">The attempt's place in the queue of a contended key if it has already reached the front, or
/// null.</param>
/// <param name="updated">The result of <see cref="FindUpdatedKeys"/> for the attempt that conflicted last.</param>
internal sealed class ClientTransactionAttempt(RunSettings run, int number, HotKeys? hotKeys, Turn? turn,
    Dictionary<KvBytes, ulong>? updated) : IKvTransactionContext, IValueReader, IKeyCreator
{
    /// <summary>
    /// How many attempts assume that a new key is missing although they wait in the queue of a contended key. That key
    /// is the likely cause of their conflicts, and each read would delay the whole queue.
    /// </summary>
    private const int ContendedAssumptionsMax = 4;

    private readonly Lock _gate = new();
    private readonly KvKeyspace _keyspace = run.Keyspace;

    /// <summary>
    /// The values that this attempt has read from other transactions that precede it in the same batched commit
    /// (<see cref="SharedCommit"/>). These values are not stored in the cluster yet.
    /// </summary>
    private Dictionary<KvBytes, KvEntry?>? _uncommitted;
    private bool _isClosed;

    public int Attempt => number;

    public KvKeyspace Keyspace => _keyspace;

    public IKvSerializer Serializer => _keyspace.Serializer;

    /// <summary>
    /// The attempt's place in the queue of a contended key, or null if it has not queued. An attempt joins at most one
    /// queue, so that queues cannot deadlock.
    /// </summary>
    public Turn? Turn { get; private set; } = turn;

    public bool HasReadUncommitted => _uncommitted is not null;

    /// <summary>
    /// Whether the body has read more than the values of single keys, for example their revisions or an interval.
    /// </summary>
    public bool HasReadMetadata { get; private set; }

    /// <summary>All keys and intervals that the attempt has used. Read it only after <see cref="Close"/>.</summary>
    public IEnumerable<KvRange> Footprint => ReadFootprint.Concat(Writes.Footprint);

    private IEnumerable<KvRange> ReadFootprint =>
        Reads.Footprint.Concat(_uncommitted?.Keys.Select(KvRange.Single) ?? []);

    /// <summary>The attempt's reads. Other classes may access them only after <see cref="Close"/>.</summary>
    public ReadSet Reads { get; } = new(run.Keyspace.Client.Dispatcher.Topology.Current.ClusterId);

    /// <summary>The attempt's buffered writes. Other classes may access them only after <see cref="Close"/>.</summary>
    public WriteBuffer Writes { get; } = new();

    /// <summary>A key that the body has read and then written outside this transaction, or null.</summary>
    public KvBytes? SelfConflict { get; private set; }

    /// <summary>Creates the exception for a commit that a unique index has refused. Null keeps the refusal.</summary>
    public Func<KvPreconditionFailedException, Exception>? ConvertDuplicate { get; set; }

    /// <summary>Records writes that the body makes outside this transaction.</summary>
    public void NoteWrites(IEnumerable<KvRange> written)
    {
        lock (_gate)
        {
            if (_isClosed || SelfConflict is not null) return;
            foreach (var both in written.SelectMany(_ => ReadFootprint, KeyIntervals.Overlap).OfType<KvRange>().Take(1))
                SelfConflict = KeyIntervals.Copy(both).Start;
        }
    }

    /// <summary>Refuses all further use, including the completion of reads that the body did not await.</summary>
    public void Close()
    {
        lock (_gate) _isClosed = true;
    }

    /// <summary>
    /// Returns the keys that the attempt has both read and written, each with the revision that it read. Call it only
    /// after <see cref="Close"/>.
    /// </summary>
    public Dictionary<KvBytes, ulong> FindUpdatedKeys() => Reads.Revisions
        .Where(read => Writes.Changes(read.Key)).ToDictionary(read => read.Key, read => read.Revision);

    /// <summary>
    /// If the finished attempt increments keys without reading them, queues it so that it can be committed in one batch
    /// with other transactions. Returns null if the attempt was not queued.
    /// </summary>
    public Turn? TryQueueAdditions()
    {
        if (!run.Options.ShareCommit || hotKeys is null || !Writes.Updates.IsEmpty
            || Writes.AddedKeys.ToList() is not { Count: > 0 } keys)
            return null;
        Turn = new Turn(run, number, hotKeys.Choose(_keyspace.Name, keys), CommitRequirement.Nothing);
        hotKeys.Enqueue(Turn, keys);
        return Turn;
    }

    public ValueTask<KvEntry?> GetAsync(KvBytes key, CancellationToken cancellationToken = default) =>
        GetAsync(key, ReadScope.Entry, cancellationToken);

    public ValueTask<KvEntry?> GetWithoutMetadataAsync(KvBytes key, CancellationToken cancellationToken) =>
        GetAsync(key, ReadScope.Value, cancellationToken);

    public bool TryAssumeMissing(KvBytes key)
    {
        _keyspace.CheckKey(key);
        lock (_gate)
        {
            ThrowIfClosed();
            if (number > (Turn is null ? 1 : ContendedAssumptionsMax)) return false;
            if (IsFetched(key) || Writes.Updates.MayCreate(key)) return false;
            Reads.Add(key.ToArray(), entry: null);
            return true;
        }
    }

    public void Put(KvBytes key, KvBytes value, KvWriteOptions? options = null)
    {
        var put = BufferedPut.Of(_keyspace, key, value, options);
        lock (_gate)
        {
            ThrowIfClosed();
            Writes.Updates.RequireNone(key);
            Writes.Put(put);
        }
    }

    public void Delete(KvBytes key)
    {
        _keyspace.CheckKey(key);
        lock (_gate)
        {
            ThrowIfClosed();
            Writes.Updates.NoteDelete(key);
            Writes.Delete(key);
        }
    }

    public void Delete(KvRange range)
    {
        CallOptionChecks.CheckDeletion(range);
        lock (_gate)
        {
            ThrowIfClosed();
            Writes.Updates.RequireNone(range);
            Writes.Delete(range);
        }
    }

    public async ValueTask<long> IncrementAsync(KvBytes key, long delta = 1, KvWriteOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        await ResolveUpdatesAsync(key, cancellationToken).ConfigureAwait(false);
        await FetchAsync(key, ReadScope.Value, cancellationToken).ConfigureAwait(false);
        // One critical section reads and writes, so that concurrent increments of a key within the body add up.
        lock (_gate)
        {
            var entry = Find(key);
            var sum = Counter.Add(entry, delta);
            Writes.Updates.RequireNone(key);
            Writes.Put(BufferedPut.OfAddition(_keyspace, key, delta, options).AppliedTo(entry));
            return sum;
        }
    }

    public async ValueTask AddAsync(KvBytes key, long delta = 1, KvWriteOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        var addition = BufferedPut.OfAddition(_keyspace, key, delta, options);
        await ResolveUpdatesAsync(key, cancellationToken).ConfigureAwait(false);
        lock (_gate)
        {
            ThrowIfClosed();
            Writes.Updates.RequireNone(key);
            Writes.Put(addition);
        }
    }

    public async ValueTask UpdateAsync(KvBytes key, KvUpdate update, KvWriteOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        var copy = BufferedPut.Of(_keyspace, key, default, options).Key;
        var put = KvOperation.UpdateWith(copy, update, options).Message.Put.Clone();
        // A transaction can write a key only once, so two writes of one key are combined in the client.
        while (true)
        {
            lock (_gate)
            {
                ThrowIfClosed();
                if (!Writes.Updates.MayCreate(copy) && Writes.Updates.TryAdd(put))
                {
                    if (Writes.Precedes(put)) break;
                    return;
                }
            }
            await ResolveUpdatesAsync(copy, cancellationToken).ConfigureAwait(false);
        }
        try
        {
            await ResolveUpdatesAsync(copy, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            // If this call throws, its update must not be committed.
            lock (_gate)
                if (!_isClosed) Writes.Updates.Remove(put);
        }
    }

    public IAsyncEnumerable<KvEntry> ScanAsync(KvRange range, KvScanOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        lock (_gate) ThrowIfClosed();
        options = CallOptionChecks.Checked((options ?? new()) with
        {
            Consistency = KvConsistency.Linearizable, Timeout = options?.Timeout ?? run.Timeout,
        });
        return ReadAsync(KeyIntervals.Copy(range), options, cancellationToken);
    }

    public async Task<long> CountAsync(KvRange range, CancellationToken cancellationToken = default)
    {
        var count = 0L;
        await ResolveUpdatesAsync(range, cancellationToken).ConfigureAwait(false);
        if (!WritesWithin(range).IsEmpty)
        {
            var keysOnly = new KvScanOptions { Content = KvScanContent.KeysOnly };
            await foreach (var _ in ScanAsync(range, keysOnly, cancellationToken).ConfigureAwait(false)) count++;
            return count;
        }
        if (KeyIntervals.WithValidStart(range, _keyspace.Limits) is not { } interval) return 0;
        var pages = _keyspace.Pager(new KvScanOptions { Timeout = run.Timeout })
            .CountPagesAsync(KeyIntervals.Copy(interval), TokenOf(cancellationToken));
        await foreach (var page in pages.ConfigureAwait(false))
        {
            Record(null, page, page.Covered, KvScanOrder.Ascending);
            count += (long)page.Answer.Count;
        }
        return count;
    }

    /// <summary>Returns the buffered writes in an interval, which a node merges into an index query.</summary>
    public async ValueTask<List<Protocol.V1.PendingWrite>> GetPendingWritesAsync(KvRange range,
        CancellationToken cancellationToken)
    {
        await ResolveUpdatesAsync(range, cancellationToken).ConfigureAwait(false);
        var own = WritesWithin(range);
        foreach (var key in own.AddedKeys.ToList())
        {
            var sum = await GetAsync(key, cancellationToken).ConfigureAwait(false);
            if (sum is { } entry) own.Put(BufferedPut.Of(_keyspace, key, entry.Value, options: null));
        }
        return [.. own.ToPendingWrites(range)];
    }

    /// <summary>Records an index query over intervals of records, with the conditions that validate it.</summary>
    public void RecordQuery(IEnumerable<KvRange> records, IEnumerable<Protocol.V1.Compare> conditions)
    {
        lock (_gate)
        {
            ThrowIfClosed();
            Reads.Add(records, conditions);
        }
    }

    public CancellationToken TokenOf(CancellationToken call) => call.CanBeCanceled ? call : run.Cancellation;

    private async IAsyncEnumerable<KvEntry> ReadAsync(KvRange range, KvScanOptions options,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        await ResolveUpdatesAsync(range, cancellationToken).ConfigureAwait(false);
        var own = WritesWithin(range);
        if (KeyIntervals.WithValidStart(range, _keyspace.Limits) is not { } interval) yield break;
        var left = options.Limit > 0 ? options.Limit : long.MaxValue;
        // Buffered deletes may hide stored keys, so the limit is used only to choose the page size, and is not sent to
        // the node.
        var pageSize = options is { PageSize: 0, Limit: > 0 and < int.MaxValue } && !own.DeletesIntervals
            ? (int)Math.Min(options.Limit + own.KeyCount, int.MaxValue) : options.PageSize;
        var pages = _keyspace.Pager(options with { PageSize = pageSize })
            .ReadPagesAsync(interval, TokenOf(cancellationToken));
        ScannedInterval? scanned = null;
        await foreach (var page in pages.ConfigureAwait(false))
        {
            foreach (var entry in Merge(page, own, options))
            {
                // The body may stop the scan at any entry, so only the keys up to this entry are recorded as read.
                scanned = Record(scanned, page, ScanPager.Through(page.Covered, entry.Key, options.Order),
                    options.Order);
                yield return entry;
                if (--left == 0) yield break;
            }
            scanned = Record(scanned, page, page.Covered, options.Order);
        }
    }

    private static IEnumerable<KvEntry> Merge(ScanPage page, WriteBuffer own, KvScanOptions options)
    {
        var stored = page.Answer.Kvs.Select(KvEntry.From);
        if (own.IsEmpty) return stored;
        var byKey = own.AddedKeys.Any() ? stored.ToDictionary(entry => entry.Key, entry => (KvEntry?)entry) : null;
        var written = own.PutsIn(page.Covered).Select(put => options.Content == KvScanContent.KeysOnly
            ? put.Entry with { Value = default } : put.AppliedTo(byKey?.GetValueOrDefault(put.Key)).Entry);
        var all = stored.Where(entry => !own.TryFind(entry.Key, out _)).Concat(written);
        return options.Order == KvScanOrder.Ascending
            ? all.OrderBy(entry => entry.Key, KeyIntervals.KeyOrder)
            : all.OrderByDescending(entry => entry.Key, KeyIntervals.KeyOrder);
    }

    private ScannedInterval Record(ScannedInterval? last, ScanPage page, KvRange interval, KvScanOrder order)
    {
        lock (_gate)
        {
            ThrowIfClosed();
            return Reads.Add(last, page.Answer.Header, interval, order);
        }
    }

    private WriteBuffer WritesWithin(KvRange range)
    {
        lock (_gate)
        {
            ThrowIfClosed();
            HasReadMetadata = true;
            return Writes.Within(range);
        }
    }

    private async ValueTask<KvEntry?> GetAsync(KvBytes key, ReadScope scope, CancellationToken cancellationToken)
    {
        await ResolveUpdatesAsync(key, cancellationToken).ConfigureAwait(false);
        await FetchAsync(key, scope, cancellationToken).ConfigureAwait(false);
        lock (_gate) return Find(key);
    }

    private ValueTask ResolveUpdatesAsync(KvBytes key, CancellationToken cancellationToken)
    {
        lock (_gate)
            if (Writes.Updates.IsEmpty) return default;
        return ResolveUpdatesAsync(KvRange.Single(key), cancellationToken);
    }

    /// <summary>
    /// Replaces the atomic updates that may write keys of an interval with ordinary puts, so that reads can see their
    /// results. If an update is refused, its exception is thrown. The update stays in the buffer, so that the commit
    /// fails even if the body catches the exception.
    /// </summary>
    private async ValueTask ResolveUpdatesAsync(KvRange interval, CancellationToken cancellationToken)
    {
        while (true)
        {
            List<KvBytes> unread = [];
            lock (_gate)
            {
                ThrowIfClosed();
                if (Writes.Updates.FindIn(interval) is not { } update) return;
                if (IsFetched(update.Key.Memory)) TryResolve(update, unread);
                else unread.Add(update.Key.Memory);
            }
            await Task.WhenAll(unread.Select(key => FetchAsync(key, ReadScope.Entry, cancellationToken).AsTask()))
                .ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Resolves an update whose key has been fetched, or lists the new keys of a numbered put that must be fetched
    /// first. The caller holds the lock.
    /// </summary>
    private void TryResolve(Protocol.V1.TransactionPut update, List<KvBytes> unread)
    {
        var puts = LocalUpdate.Compute(update, Find, new UpdateEvaluator()).Puts;
        unread.AddRange(puts.Select(put => put.Key).Where(key => !IsFetched(key)));
        if (unread.Count > 0) return;
        Writes.Updates.Remove(update);
        foreach (var put in puts)
            if (!Writes.Updates.TakeLaterDelete(put.Key)) Writes.Put(put);
    }

    /// <summary>Whether <see cref="Find"/> knows the key without a read. The caller holds the lock.</summary>
    private bool IsFetched(KvBytes key) =>
        (Writes.TryFind(key, out var put) && put is not { IsAddition: true }) || Reads.TryFind(key, out _);

    /// <summary>
    /// Reads a key, so that <see cref="Find"/> can return it. If the key is contended, the attempt first waits in that
    /// key's queue.
    /// </summary>
    private async ValueTask FetchAsync(KvBytes key, ReadScope scope, CancellationToken cancellationToken)
    {
        _keyspace.CheckKey(key);
        KvBytes copy;
        Turn? awaited;
        lock (_gate)
        {
            ThrowIfClosed();
            if (IsFetched(key)) return;
            HasReadMetadata |= scope == ReadScope.Entry;
            copy = key.ToArray();
            if (Turn is null && hotKeys?.IsHot(_keyspace.Name, copy) == true)
                hotKeys.Enqueue(Turn = NewTurn(copy, scope), []);
            awaited = Turn;
        }
        var token = TokenOf(cancellationToken);
        if (awaited is not null
            && await awaited.WaitAsync(_keyspace.Client.HotKeys.Time, token).ConfigureAwait(false) is { } commit
            && TryFetchFrom(commit, copy, scope))
            return;
        var (entry, isContended) = await _keyspace.ReadAsync(copy, run.Timeout, number, token).ConfigureAwait(false);
        lock (_gate)
        {
            ThrowIfClosed();
            // Also treat the key as contended if the previous attempt tried to update it and another writer has changed
            // it since that attempt read it.
            isContended |= updated is not null && updated.TryGetValue(copy, out var revision)
                && revision != (entry?.ModRevision ?? 0);
            if (Turn is not null || hotKeys is null || !isContended)
            {
                Reads.Add(copy, entry);
                return;
            }
            hotKeys.Enqueue(Turn = NewTurn(copy, scope), [], heats: true);
        }
        await FetchAsync(copy, scope, cancellationToken).ConfigureAwait(false);
    }

    private Turn NewTurn(KvBytes key, ReadScope scope) =>
        new(run, number, key, scope == ReadScope.Value ? CommitRequirement.Value : CommitRequirement.Entry);

    private bool TryFetchFrom(SharedCommit commit, KvBytes key, ReadScope scope)
    {
        lock (_gate)
        {
            ThrowIfClosed();
            if (!commit.TryRead(key, scope, out var entry, out var isStored)) return false;
            if (isStored) Reads.Add(key, entry);
            else (_uncommitted ??= []).TryAdd(key, entry);
            return true;
        }
    }

    /// <summary>Returns the entry of a fetched key. The caller holds the lock.</summary>
    private KvEntry? Find(KvBytes key)
    {
        ThrowIfClosed();
        if (!Reads.TryFind(key, out var entry)) _uncommitted?.TryGetValue(key, out entry);
        return Writes.TryFind(key, out var put) ? put?.AppliedTo(entry).Entry : entry;
    }

    private void ThrowIfClosed()
    {
        if (_isClosed)
            throw new InvalidOperationException(
                "The transaction was used after its body had returned. Await all of its calls within the body that "
                + "is passed to RunAsync.");
    }
}
