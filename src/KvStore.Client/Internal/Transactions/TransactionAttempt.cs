using System.Buffers.Text;
using System.Globalization;
using System.Runtime.CompilerServices;
using KvStore.Client.Transactions;

namespace KvStore.Client.Internal.Transactions;

/// <summary>One run of a transaction's body, which records its reads and buffers its writes.</summary>
internal sealed class TransactionAttempt(KvKeyspace keyspace, int number, TimeSpan timeout, CancellationToken run)
    : IKvTransactionContext
{
    private readonly Lock _gate = new();
    private readonly KvReadOptions _readOptions = new() { Timeout = timeout };
    private bool _isClosed;

    public int Attempt => number;

    public IKvSerializer Serializer => keyspace.Serializer;

    /// <summary>Other classes may use it only after <see cref="Close"/>.</summary>
    public ReadSet Reads { get; } = new();

    /// <summary>Other classes may use it only after <see cref="Close"/>.</summary>
    public WriteBuffer Writes { get; } = new();

    /// <summary>Refuses all further use, including the completion of reads that the body did not await.</summary>
    public void Close()
    {
        lock (_gate) _isClosed = true;
    }

    public async ValueTask<KvEntry?> GetAsync(KvBytes key, CancellationToken cancellationToken = default)
    {
        await FetchAsync(key, cancellationToken).ConfigureAwait(false);
        lock (_gate) return Find(key);
    }

    public void Put(KvBytes key, KvBytes value, KvWriteOptions? options = null)
    {
        var put = BufferedPut.Of(key, value, options);
        lock (_gate)
        {
            ThrowIfClosed();
            Writes.Put(put);
        }
    }

    public void Delete(KvBytes key)
    {
        KvKeyspace.CheckKey(key);
        lock (_gate)
        {
            ThrowIfClosed();
            Writes.Delete(key);
        }
    }

    public void Delete(KvRange range)
    {
        lock (_gate)
        {
            ThrowIfClosed();
            Writes.Delete(range);
        }
    }

    public async ValueTask<long> IncrementAsync(KvBytes key, long delta = 1, KvWriteOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        await FetchAsync(key, cancellationToken).ConfigureAwait(false);
        // One critical section reads and writes, so that concurrent increments of a key within the body add up.
        lock (_gate)
        {
            var sum = Add(Find(key), delta);
            Writes.Put(BufferedPut.Of(key, sum.ToString(CultureInfo.InvariantCulture), options));
            return sum;
        }
    }

    public IAsyncEnumerable<KvEntry> ScanAsync(KvRange range, KvScanOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        lock (_gate) ThrowIfClosed();
        options = KvKeyspace.Checked((options ?? new()) with
        {
            Consistency = KvConsistency.Linearizable, Timeout = options?.Timeout ?? timeout,
        });
        return ReadAsync(KeyIntervals.Copy(range), options, cancellationToken);
    }

    public async Task<long> CountAsync(KvRange range, CancellationToken cancellationToken = default)
    {
        var count = 0L;
        if (!WritesWithin(range).IsEmpty)
        {
            var keysOnly = new KvScanOptions { Content = KvScanContent.KeysOnly };
            await foreach (var _ in ScanAsync(range, keysOnly, cancellationToken).ConfigureAwait(false)) count++;
            return count;
        }
        if (KeyIntervals.WithValidStart(range) is not { } interval) return 0;
        var pages = keyspace.Pager(new KvScanOptions { Timeout = timeout })
            .CountPagesAsync(KeyIntervals.Copy(interval), TokenOf(cancellationToken));
        await foreach (var page in pages.ConfigureAwait(false))
        {
            Record(null, page, page.Covered, KvScanOrder.Ascending);
            count += (long)page.Response.Count;
        }
        return count;
    }

    private async IAsyncEnumerable<KvEntry> ReadAsync(KvRange range, KvScanOptions options,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var own = WritesWithin(range);
        if (KeyIntervals.WithValidStart(range) is not { } interval) yield break;
        var left = options.Limit > 0 ? options.Limit : long.MaxValue;
        // Buffered deletes may hide stored keys, so the limit can only size the pages.
        var pageSize = options is { PageSize: 0, Limit: > 0 and < int.MaxValue } && !own.DeletesIntervals
            ? (int)Math.Min(options.Limit + own.KeyCount, int.MaxValue) : options.PageSize;
        var pages = keyspace.Pager(options with { PageSize = pageSize })
            .ReadPagesAsync(interval, TokenOf(cancellationToken));
        ScannedInterval? scanned = null;
        await foreach (var page in pages.ConfigureAwait(false))
        {
            foreach (var entry in Merge(page, own, options))
            {
                // The body may stop at any entry, and then depends on nothing beyond it.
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
        var stored = page.Response.Kvs.Select(KvEntry.From);
        if (own.IsEmpty) return stored;
        var written = own.PutsIn(page.Covered)
            .Select(put => options.Content == KvScanContent.KeysOnly ? put.Entry with { Value = default } : put.Entry);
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
            return Reads.Add(last, page.Response.Header, interval, order);
        }
    }

    private WriteBuffer WritesWithin(KvRange range)
    {
        lock (_gate)
        {
            ThrowIfClosed();
            return Writes.Within(range);
        }
    }

    /// <summary>Reads a key from the cluster, unless this attempt has already read or written it.</summary>
    private async ValueTask FetchAsync(KvBytes key, CancellationToken cancellationToken)
    {
        KvKeyspace.CheckKey(key);
        lock (_gate)
        {
            ThrowIfClosed();
            if (Writes.TryFind(key, out _) || Reads.TryFind(key, out _)) return;
        }
        KvBytes copy = key.ToArray();
        var entry = await keyspace.GetAsync(copy, _readOptions, TokenOf(cancellationToken)).ConfigureAwait(false);
        lock (_gate)
        {
            ThrowIfClosed();
            Reads.Add(copy, entry);
        }
    }

    /// <summary>Returns the entry of a fetched key. The caller holds the lock.</summary>
    private KvEntry? Find(KvBytes key)
    {
        ThrowIfClosed();
        if (Writes.TryFind(key, out var put)) return put?.Entry;
        return Reads.TryFind(key, out var entry) ? entry : null;
    }

    /// <summary>Accepts the same numbers as an increment outside a transaction.</summary>
    private static long Add(KvEntry? entry, long delta)
    {
        if (entry is not { } stored) return delta;
        var text = stored.Value.Span;
        if (text is [] or [(byte)'+', ..] || !Utf8Parser.TryParse(text, out long number, out var consumed)
            || consumed != text.Length)
            throw new KvPreconditionFailedException(
                $"increment {FailureTranslation.Show(stored.Key.Span)}: the value is not a 64-bit decimal integer");
        var sum = (Int128)number + delta;
        return sum >= long.MinValue && sum <= long.MaxValue
            ? (long)sum
            : throw new KvPreconditionFailedException(
                $"increment {FailureTranslation.Show(stored.Key.Span)}: the sum would overflow a 64-bit integer");
    }

    private CancellationToken TokenOf(CancellationToken call) => call.CanBeCanceled ? call : run;

    private void ThrowIfClosed()
    {
        if (_isClosed)
            throw new InvalidOperationException(
                "The transaction was used after its body had returned. Await all of its calls within the body that "
                + "is passed to RunAsync.");
    }
}
