using System.Runtime.CompilerServices;
using KvStore.Client.Internal.Watching;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Snapshots;

/// <summary>
/// A consistent view of some key intervals. Each key is read at the revision that the Snapshot call returned for the
/// key's range.
/// </summary>
internal sealed class KeyspaceSnapshot : IKvSnapshot
{
    private readonly KvKeyspace _keyspace;
    private readonly WatchPositions _positions;
    private readonly TimeSpan _timeout;

    private KeyspaceSnapshot(KvKeyspace keyspace, WatchPositions positions, TimeSpan timeout) =>
        (_keyspace, _positions, _timeout, ResumeToken) = (keyspace, positions, timeout, new KvResumeToken(positions));

    public KvResumeToken ResumeToken { get; }

    public KvKeyspace Keyspace => _keyspace;

    public IKvSerializer Serializer => _keyspace.Serializer;

    /// <summary>The covered intervals in key order, each within one range.</summary>
    public IReadOnlyList<WatchPosition> Parts => _positions.Entries;

    public static async Task<IKvSnapshot> TakeAsync(KvKeyspace keyspace, IEnumerable<KvRange> ranges, TimeSpan timeout,
        CancellationToken cancellationToken)
    {
        var parts = await TakePartsAsync(keyspace, ranges, KvConsistency.Linearizable, timeout, cancellationToken)
            .ConfigureAwait(false);
        return new KeyspaceSnapshot(keyspace, WatchPositions.Of(keyspace.Name, parts), timeout);
    }

    /// <summary>Takes a snapshot, and returns its <see cref="Parts"/>.</summary>
    public static async Task<List<WatchPosition>> TakePartsAsync(KvKeyspace keyspace, IEnumerable<KvRange> ranges,
        KvConsistency consistency, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var client = keyspace.Client;
        var intervals = KeyIntervals.Union(ranges.Select(KeyIntervals.Copy));
        if (intervals.Count == 0)
            throw new KvInvalidArgumentException("A snapshot needs at least one interval that is not empty.");
        var request = new SnapshotRequest { Keyspace = keyspace.Name, Quorum = consistency == KvConsistency.Quorum };
        request.Intervals.AddRange(intervals.Select(KeyIntervals.ToMessage));
        var response = await new RetryingCalls(client).CallForKeyAsync("snapshot", keyspace.Name, intervals[0].Start,
            timeout, (invoker, call) => new Kv.KvClient(invoker).SnapshotAsync(request, call).ResponseAsync,
            cancellationToken).ConfigureAwait(false);
        var parts = from each in response.Ranges
                    from interval in intervals
                    let part = KeyIntervals.Overlap(
                        interval, new KvRange(each.Range.Start.Memory, each.Range.End.Memory))
                    where part is not null
                    select new WatchPosition(part.Value, each.Range.RangeId, each.Revision);
        return [.. parts];
    }

    public ulong RevisionOf(KvBytes key) =>
        _positions.Within(KvRange.Single(key)) is [var part]
            ? part.Revision
            : throw new KvInvalidArgumentException(
                $"The key {FailureTranslation.Show(key.Span)} is outside the intervals of this snapshot.");

    public async ValueTask<KvEntry?> GetAsync(KvBytes key, CancellationToken cancellationToken = default)
    {
        _keyspace.CheckKey(key);
        var revision = RevisionOf(key);
        // Revision 0 means that the range had never been written when the snapshot was taken, so the key did not exist.
        // Do not send the read, because a read at revision 0 would return the newest state.
        if (revision == 0) return null;
        try
        {
            return await _keyspace.GetAsync(key, new KvReadOptions { Revision = revision, Timeout = _timeout },
                cancellationToken).ConfigureAwait(false);
        }
        catch (KvCompactedException e)
        {
            throw TooOld(e);
        }
    }

    public IAsyncEnumerable<KvEntry> ScanAsync(KvRange range, KvScanOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        options = CallOptionChecks.Checked((options ?? new()) with
        {
            Consistency = KvConsistency.Linearizable, Timeout = options?.Timeout ?? _timeout,
        });
        if (KeyIntervals.IsEmpty(range)) return AsyncSequences.Empty<KvEntry>();
        return ReadAsync(_keyspace.Pager(options, PartsOf(range)), KeyIntervals.Copy(range), cancellationToken);
    }

    public async Task<long> CountAsync(KvRange range, CancellationToken cancellationToken = default)
    {
        if (KeyIntervals.IsEmpty(range)) return 0;
        var options = new KvScanOptions { Timeout = _timeout };
        try
        {
            var counts = PartsOf(range).Select(
                part => _keyspace.Pager(options, [part]).CountAsync(part.Interval, cancellationToken));
            return (await Task.WhenAll(counts).ConfigureAwait(false)).Sum();
        }
        catch (KvCompactedException e)
        {
            throw TooOld(e);
        }
    }

    private static async IAsyncEnumerable<KvEntry> ReadAsync(ScanPager pager, KvRange range,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var entries = pager.ReadAsync(range, cancellationToken).GetAsyncEnumerator(cancellationToken);
        await using (entries.ConfigureAwait(false))
        {
            while (await MoveNextAsync(entries).ConfigureAwait(false)) yield return entries.Current;
        }
    }

    private static async ValueTask<bool> MoveNextAsync(IAsyncEnumerator<KvEntry> entries)
    {
        try
        {
            return await entries.MoveNextAsync().ConfigureAwait(false);
        }
        catch (KvCompactedException e)
        {
            throw TooOld(e);
        }
    }

    /// <summary>Splits a non-empty interval at the snapshot's range boundaries.</summary>
    private List<WatchPosition> PartsOf(KvRange range) =>
        _positions.Within(range) ?? throw new KvInvalidArgumentException(
            $"The interval that starts at {FailureTranslation.Show(range.Start.Span)} extends outside the intervals "
            + "of this snapshot.");

    private static KvCompactedException TooOld(KvCompactedException cause) =>
        new($"The snapshot is older than the retained history; take a new snapshot ({cause.Message})",
            KvOutcome.NotApplied, cause);
}
