using System.Runtime.CompilerServices;
using KvStore.Client.Internal.Watching;
using KvStore.Protocol.Paging;

namespace KvStore.Client.Internal.Snapshots;

/// <summary>
/// Reads or counts an interval with the isolation of its options. Within one range, the revision of the first page is
/// the snapshot. Only a read that needs several ranges makes the additional call that takes one.
/// </summary>
/// <param name="keyspace">The keyspace. Its key prefix is ignored.</param>
/// <param name="options">The options of the scan, which the constructor validates.</param>
internal sealed class SnapshotScan(KvKeyspace keyspace, KvScanOptions options)
{
    private const int SnapshotsMax = 3;

    private readonly ScanPager _perRange = keyspace.Pager(options);

    /// <summary>Whether a read of several ranges takes a snapshot.</summary>
    public bool TakesSnapshot => options.Isolation == KvScanIsolation.Snapshot;

    private long Limit => options.Limit > 0 ? options.Limit : long.MaxValue;

    public async IAsyncEnumerable<KvEntry> ReadAsync(KvRange range,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var left = Limit;
        var pages = await StartAsync(range, cancellationToken).ConfigureAwait(false);
        await using (pages.ConfigureAwait(false))
        {
            do
            {
                foreach (var kv in pages.Current.Answer.Kvs)
                {
                    yield return KvEntry.From(kv);
                    if (--left == 0) yield break;
                }
            }
            while (await MoveNextAsync(pages).ConfigureAwait(false));
        }
    }

    public async Task<long> CountAsync(KvRange range, CancellationToken cancellationToken)
    {
        if (IsKnownToNeedSnapshot(range)) return await CountInSnapshotAsync().ConfigureAwait(false);

        long count = 0;
        await foreach (var page in _perRange.CountPagesAsync(range, cancellationToken).ConfigureAwait(false))
        {
            if (page.HasSeveralSnapshots && TakesSnapshot) return await CountInSnapshotAsync().ConfigureAwait(false);
            count += (long)page.Answer.Count;
        }
        return count;

        Task<long> CountInSnapshotAsync() => InNewSnapshotAsync(range, async parts =>
        {
            var counts = parts.Select(part => PagerOf([part]).CountAsync(part.Interval, cancellationToken));
            return (await Task.WhenAll(counts).ConfigureAwait(false)).Sum();
        }, cancellationToken);
    }

    /// <summary>Counts non-empty intervals in one snapshot, which also covers the keys between them.</summary>
    public async Task<long[]> CountEachAsync(KvRange[] intervals, CancellationToken cancellationToken)
    {
        var union = KeyIntervals.Union(intervals);
        var all = new KvRange(union[0].Start, union[^1].End);
        var first = await keyspace.Pager(options with { Content = KvScanContent.KeysOnly })
            .ReadFirstPageAsync(all, limit: 1, cancellationToken).ConfigureAwait(false);
        if (!TakesSnapshot) return await CountAllAsync(_perRange).ConfigureAwait(false);

        IReadOnlyList<WatchPosition>? taken =
            first.HasSeveralSnapshots ? null : [new(all, RangeId: 0, first.Answer.Header.Revision)];
        return await InSnapshotAsync(all, parts => CountAllAsync(PagerOf(parts)), taken, cancellationToken)
            .ConfigureAwait(false);

        Task<long[]> CountAllAsync(ScanPager pager) =>
            Task.WhenAll(intervals.Select(each => pager.CountAsync(each, cancellationToken)));
    }

    /// <summary>
    /// Takes a snapshot of an interval, and passes its parts to a read. The caller has not seen any key yet, so the
    /// read is repeated if a merge, a compaction or a new keyspace of the same name makes the snapshot unreadable.
    /// </summary>
    public Task<T> InNewSnapshotAsync<T>(KvRange range, Func<IReadOnlyList<WatchPosition>, Task<T>> read,
        CancellationToken cancellationToken) => InSnapshotAsync(range, read, parts: null, cancellationToken);

    /// <summary>Like <see cref="InNewSnapshotAsync"/>, but the first attempt reads the given parts, if any.</summary>
    private async Task<T> InSnapshotAsync<T>(KvRange range, Func<IReadOnlyList<WatchPosition>, Task<T>> read,
        IReadOnlyList<WatchPosition>? parts, CancellationToken cancellationToken)
    {
        for (var taken = 1; ; taken++)
        {
            parts ??= await TakeAsync(range, cancellationToken).ConfigureAwait(false);
            try
            {
                return await read(parts).ConfigureAwait(false);
            }
            catch (KvException e) when (e is KvCompactedException or KvFutureRevisionException && taken < SnapshotsMax)
            {
                parts = null;
            }
        }
    }

    /// <summary>Returns the pages of the scan, with the first one as the current element.</summary>
    private async ValueTask<IAsyncEnumerator<ScanPage>> StartAsync(KvRange range, CancellationToken cancellationToken)
    {
        if (options.Limit > 0 || !IsKnownToNeedSnapshot(range))
        {
            var pages = await OpenAsync(_perRange, range, cancellationToken).ConfigureAwait(false);
            var needsLaterRanges = pages.Current.HasSeveralSnapshots && pages.Current.Answer.Kvs.Count < Limit;
            if (!needsLaterRanges || !TakesSnapshot) return pages;
            await pages.DisposeAsync().ConfigureAwait(false);
        }

        return await InNewSnapshotAsync(range, parts => OpenAsync(PagerOf(parts), range, cancellationToken).AsTask(),
            cancellationToken).ConfigureAwait(false);
    }

    private async ValueTask<IAsyncEnumerator<ScanPage>> OpenAsync(ScanPager pager, KvRange range,
        CancellationToken cancellationToken)
    {
        // Every scan has a first page. An enumerator that throws has finished, and needs no disposal.
        var pages = pager.ReadPagesAsync(range, Limit, cancellationToken).GetAsyncEnumerator(cancellationToken);
        await pages.MoveNextAsync().ConfigureAwait(false);
        return pages;
    }

    private static async ValueTask<bool> MoveNextAsync(IAsyncEnumerator<ScanPage> pages)
    {
        try
        {
            return await pages.MoveNextAsync().ConfigureAwait(false);
        }
        catch (KvCompactedException e)
        {
            throw new KvCompactedException(PagedScan.ExpiredSnapshotMessage, KvOutcome.NotApplied, e)
            {
                Reported = e.Reported,
            };
        }
    }

    private bool IsKnownToNeedSnapshot(KvRange range) =>
        keyspace.Client.Dispatcher.Topology.Current.Find(keyspace.Name, range.Start.Span) is { } first
        && KeyIntervals.Clip(range, first.Keys) != range && TakesSnapshot;

    /// <summary>A replica that lags may lack the snapshot's revisions, so such a read goes to the leaders.</summary>
    private ScanPager PagerOf(IReadOnlyList<WatchPosition> parts) => keyspace.Pager(
        options.AcceptsStaleness ? options with { Consistency = KvConsistency.Linearizable } : options, parts);

    private async Task<IReadOnlyList<WatchPosition>> TakeAsync(KvRange range, CancellationToken cancellationToken)
    {
        // A snapshot refuses bounds that are much longer than a key. The intervals that this cuts off have no keys.
        var limits = keyspace.Limits;
        var end = range.End.Memory[..Math.Min(range.End.Length, limits.KeyBytesMax + 1)];
        if (KeyIntervals.WithValidStart(range with { End = end }, limits) is not { } keys) return [Keyless(range)];

        var parts = await KeyspaceSnapshot.TakePartsAsync(keyspace, [keys], options.Consistency,
            keyspace.Client.TimeoutOf(options.Timeout), cancellationToken).ConfigureAwait(false);

        // No page is requested for a range that was never written, but a replaced primary must still refuse the read.
        if (parts.TrueForAll(part => part.Revision == 0))
            await _perRange.ReadFirstPageAsync(range, limit: 1, cancellationToken).ConfigureAwait(false);

        if (keys.Start != range.Start) parts.Insert(0, Keyless(range with { End = keys.Start }));
        if (keys.End != range.End) parts.Add(Keyless(range with { Start = keys.End }));
        return parts;

        static WatchPosition Keyless(KvRange interval) => new(interval, RangeId: 0, Revision: 0);
    }
}
