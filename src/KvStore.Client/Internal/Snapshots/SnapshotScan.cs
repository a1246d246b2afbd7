using System.Runtime.CompilerServices;

namespace KvStore.Client.Internal.Snapshots;

/// <summary>
/// Reads an interval with <see cref="KvScanIsolation.Snapshot"/>. The first page shows whether the interval lies in one
/// range. Only an interval that spans several ranges needs the additional call that takes a snapshot.
/// </summary>
/// <param name="keyspace">A keyspace without a key prefix.</param>
/// <param name="options">The options of the scan.</param>
internal sealed class SnapshotScan(KvKeyspace keyspace, KvScanOptions options)
{
    public async IAsyncEnumerable<KvEntry> ReadAsync(KvRange range,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var left = options.Limit > 0 ? options.Limit : long.MaxValue;
        var hasSeveralRanges = false;
        await foreach (var page in keyspace.Pager(options).ReadPagesAsync(range, left, cancellationToken)
            .ConfigureAwait(false))
        {
            hasSeveralRanges = page.HasSeveralSnapshots;
            if (hasSeveralRanges) break;
            foreach (var kv in page.Answer.Kvs)
            {
                yield return KvEntry.From(kv);
                if (--left == 0) yield break;
            }
        }
        if (!hasSeveralRanges) yield break;
        var snapshot = await TakeAsync(range, cancellationToken).ConfigureAwait(false);
        await foreach (var entry in snapshot.ScanAsync(range, options, cancellationToken).ConfigureAwait(false))
            yield return entry;
    }

    public async Task<long> CountAsync(KvRange range, CancellationToken cancellationToken)
    {
        long count = 0;
        await foreach (var page in keyspace.Pager(options).CountPagesAsync(range, cancellationToken)
            .ConfigureAwait(false))
        {
            if (page.HasSeveralSnapshots)
                return await (await TakeAsync(range, cancellationToken).ConfigureAwait(false))
                    .CountAsync(range, cancellationToken).ConfigureAwait(false);
            count += (long)page.Answer.Count;
        }
        return count;
    }

    private Task<IKvSnapshot> TakeAsync(KvRange range, CancellationToken cancellationToken) =>
        keyspace.SnapshotAsync([range], new KvSnapshotOptions { Timeout = options.Timeout }, cancellationToken);
}
