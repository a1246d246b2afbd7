using System.Diagnostics;
using System.Runtime.CompilerServices;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Client.Internal.Routing;
using KvStore.Client.Internal.Telemetry;
using KvStore.Client.Internal.Transport;
using KvStore.Client.Internal.Watching;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal;

/// <summary>
/// Walks an interval range by range and page by page. All pages of a range come from one snapshot, even if the range is
/// split or moved in between. If a snapshot is given, each key is read at the revision of its part. The parts are
/// in key order, and cover the interval.
/// </summary>
internal sealed class ScanPager(Dispatcher dispatcher, string keyspace, KvScanOptions options, TimeSpan timeout,
    IReadOnlyList<WatchPosition>? snapshot = null)
{
    public async IAsyncEnumerable<KvEntry> ReadAsync(KvRange range,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var left = options.Limit > 0 ? options.Limit : long.MaxValue;
        await foreach (var page in PagesAsync(range, left, CountOnly.No, cancellationToken).ConfigureAwait(false))
        {
            foreach (var kv in page.Answer.Kvs)
            {
                yield return KvEntry.From(kv);
                if (--left == 0) yield break;
            }
        }
    }

    public async Task<long> CountAsync(KvRange range, CancellationToken cancellationToken)
    {
        long count = 0;
        await foreach (var page in CountPagesAsync(range, cancellationToken).ConfigureAwait(false))
            count += (long)page.Answer.Count;
        return count;
    }

    /// <summary>Reads the pages of an interval. <see cref="KvScanOptions.Limit"/> is ignored.</summary>
    public IAsyncEnumerable<ScanPage> ReadPagesAsync(KvRange range, CancellationToken cancellationToken) =>
        ReadPagesAsync(range, long.MaxValue, cancellationToken);

    /// <summary>Reads pages until they have <paramref name="limit"/> keys together.</summary>
    public IAsyncEnumerable<ScanPage> ReadPagesAsync(KvRange range, long limit, CancellationToken cancellationToken) =>
        PagesAsync(range, limit, CountOnly.No, cancellationToken);

    public async Task<ScanPage> ReadFirstPageAsync(KvRange range, long limit, CancellationToken cancellationToken)
    {
        await foreach (var page in ReadPagesAsync(range, limit, cancellationToken).ConfigureAwait(false)) return page;
        throw new UnreachableException("Every scan has a first page.");
    }

    public IAsyncEnumerable<ScanPage> CountPagesAsync(KvRange range, CancellationToken cancellationToken) =>
        PagesAsync(range, long.MaxValue, CountOnly.Yes, cancellationToken);

    /// <summary>Returns the part of an interval that a scan has covered, up to and including the given key.</summary>
    public static KvRange Through(KvRange interval, KvBytes key, KvScanOrder order) =>
        order == KvScanOrder.Ascending
            ? interval with { End = KvRange.Single(key).End } : interval with { Start = key };

    private async IAsyncEnumerable<ScanPage> PagesAsync(KvRange range, long limit, CountOnly countOnly,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var cursor = new Cursor { Left = range, Behind = range };
        bool? hasSeveralSnapshots = null;
        while (true)
        {
            var page = EnterSnapshotPart(cursor)
                ?? await PageAsync(cursor, limit, countOnly, cancellationToken).ConfigureAwait(false);
            hasSeveralSnapshots ??= cursor.Part != range;
            cursor.KeyspaceId = cursor.Route?.KeyspaceId;
            var covered = KeyIntervals.Overlap(cursor.Behind, cursor.Part) ?? Clip(cursor.Behind, cursor.Route!);
            if (!page.Next.IsEmpty && page.Kvs.Count > 0)
                covered = Through(covered, page.Kvs[^1].Key.Memory, options.Order);
            yield return new ScanPage(page, covered) { HasSeveralSnapshots = hasSeveralSnapshots.Value };
            limit -= page.Kvs.Count;
            if (limit <= 0) yield break;
            cursor.Resume = page.Next;
            if (!page.Next.IsEmpty)
            {
                cursor.Snapshot ??= (cursor.Part, page.Header?.Revision ?? 0);
                if (page.Kvs.Count > 0) cursor.Behind = Behind(cursor.Left, page.Kvs[^1].Key);
                continue;
            }
            if (Rest(cursor.Left, cursor.Part) is not { } rest) yield break;
            cursor.Left = cursor.Behind = rest;
            if (cursor.Snapshot is var (keys, _) && KeyIntervals.Overlap(keys, rest) is null) cursor.Snapshot = null;
        }
    }

    /// <summary>Gives the cursor the revision of its next keys, if the scan reads a given snapshot.</summary>
    /// <returns>An empty page if their range had never been written, or else null. A node would take the revision 0
    /// for the newest.</returns>
    private ScanResponse? EnterSnapshotPart(Cursor cursor)
    {
        if (snapshot is null || cursor.Snapshot is not null) return null;

        var remaining = snapshot.Where(each => KeyIntervals.Overlap(each.Interval, cursor.Left) is not null);
        var part = options.Order == KvScanOrder.Ascending ? remaining.First() : remaining.Last();
        cursor.Part = KeyIntervals.Clip(cursor.Left, part.Interval);
        cursor.Snapshot = (cursor.Part, part.Revision);
        return part.Revision == 0 ? new ScanResponse { Header = new ResponseHeader() } : null;
    }

    /// <summary>
    /// Reads one page from the first range of the remaining interval, or from the last range in a descending scan.
    /// </summary>
    private Task<ScanResponse> PageAsync(Cursor cursor, long limit, CountOnly countOnly,
        CancellationToken cancellationToken) =>
        CallTelemetry.TellAsync("scan", keyspace,
            telemetry => PageAsync(telemetry, cursor, limit, countOnly, cancellationToken));

    private async Task<ScanResponse> PageAsync(CallTelemetry? telemetry, Cursor cursor, long limit, CountOnly countOnly,
        CancellationToken cancellationToken)
    {
        var deadline = dispatcher.DeadlineAfter(timeout);
        var failure = new Failure(ErrorCode.Unavailable, "the range's leader is not known");
        Task<KeyspaceLookup>? lookup = null;
        var tried = new TriedReplicas();
        for (var attempt = 0; ; attempt++)
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (dispatcher.Now >= deadline) throw Expired(failure);
            if (Aim(cursor, attempt, ref tried, countOnly) is { } connection)
            {
                try
                {
                    telemetry?.Attempt(connection.Address);
                    var call =
                        new CallOptions(telemetry?.Headers,
                            Ambient.UtcNow.AddMilliseconds(dispatcher.MillisecondsUntil(deadline, dispatcher.Now)),
                            cancellationToken);
                    var sentAt = dispatcher.Now;
                    var page = await new Kv.KvClient(connection.FailoverInvoker)
                        .ScanAsync(Request(cursor, limit, countOnly), call).ConfigureAwait(false);
                    cursor.PageSize.Received(dispatcher.Elapsed(sentAt));
                    // Accept the page only if it came from the expected range. A request with a resume token does not
                    // name its range, so after a split or a merge, a different range may have answered it.
                    if (cursor.Resume.IsEmpty || page.Header is not { RangeId: > 0 } header
                        || header.RangeId == cursor.Route!.RangeId)
                        return page;
                    failure = new Failure(ErrorCode.EpochNotMatch, $"range {cursor.Route.RangeId} has been replaced");
                }
                catch (Exception e) when (e is RpcException or InvalidOperationException or IOException
                    or ObjectDisposedException or OperationCanceledException)
                {
                    cancellationToken.ThrowIfCancellationRequested();
                    failure = FailureReader.Read(e, connection.Address).After(attempt == 0 ? null : failure);
                    telemetry?.Failed(failure);
                    cursor.PageSize.Failed();
                    failure = dispatcher.Topology.NoteRefusal(failure);
                    failure = dispatcher.Denials.Confirm(failure, cursor.Route, ref lookup);
                    // If this replica has not yet reached the revision at which another replica served the previous
                    // page, retry the request instead of failing the scan.
                    var isBehind = failure.Code == ErrorCode.FutureRevision && cursor.Snapshot is not null
                        && (snapshot is null || Choice == ReplicaChoice.Any);
                    if ((!failure.IsTransient && !isBehind) || failure.NeedsLostKey
                        || dispatcher.Connections.NeedsAnotherNode(failure))
                        throw FailureTranslation.ToException(failure, $"scan: {failure.Message}", KvOutcome.NotApplied);
                    if (failure.Range is { } moved) dispatcher.Topology.Learn(moved);
                    if (failure.Code == ErrorCode.NotLeader && Choice == ReplicaChoice.Leader)
                        cursor.Route!.Group.Deny(cursor.Node, failure.LeaderNode);
                }
            }
            else if (dispatcher.Denials.ExplainMissing(keyspace, attempt, ref lookup) is { } missing)
            {
                failure = missing.IsTransient ? missing
                    : throw FailureTranslation.ToException(missing, $"scan: {missing.Message}", KvOutcome.NotApplied);
            }
            await PauseAsync(attempt, failure, deadline, cancellationToken).ConfigureAwait(false);
        }
    }

    private ReplicaChoice Choice =>
        options.Consistency is KvConsistency.Linearizable or KvConsistency.Quorum
            ? ReplicaChoice.Leader : ReplicaChoice.Any;

    /// <summary>
    /// Points the cursor at the range with the next keys, and returns the connection to use, or null if the route is
    /// unknown.
    /// </summary>
    private NodeConnection? Aim(Cursor cursor, int attempt, ref TriedReplicas tried, CountOnly countOnly)
    {
        if (First(cursor.Left) is not { } route) return null;
        if (cursor.KeyspaceId is { } begun && begun != route.KeyspaceId)
            throw new KvNotFoundException($"scan: the keyspace '{keyspace}' was dropped during the scan");
        if (!cursor.Resume.IsEmpty && cursor.Route!.RangeId != route.RangeId)
        {
            // The range was split or merged between two pages, so the resume token is no longer valid. Restart the scan
            // after the last returned key. The snapshot's revision stays valid, because the new ranges continue the old
            // range's revisions.
            if (countOnly == CountOnly.Yes)
                throw new KvUnavailableException("count: a range moved during the count; retry the call");
            cursor.Resume = ByteString.Empty;
            cursor.Left = cursor.Behind;
            if (First(cursor.Left) is not { } next) return null;
            route = next;
        }
        cursor.Route = route;
        cursor.Part = Clip(cursor.Snapshot is var (keys, _) && KeyIntervals.Overlap(keys, cursor.Left) is { } same
            ? same : cursor.Left, route);
        cursor.Node = dispatcher.NodeFor(route, Choice, ref tried);
        return dispatcher.Paths.To(route.Group, cursor.Node, attempt)?.Connection;
    }

    private async Task PauseAsync(int attempt, Failure failure, long deadline, CancellationToken cancellationToken)
    {
        var mayRetryAtOnce = attempt == 0 && failure.RetryAfter == TimeSpan.Zero;
        if (failure.LeaderNode != 0 && mayRetryAtOnce) return;
        var refreshed = await dispatcher.Topology.RefreshAsync().WaitAsync(cancellationToken).ConfigureAwait(false);
        if (refreshed is null && mayRetryAtOnce) return;
        if (refreshed is { IsFinal: true })
            throw FailureTranslation.ToException(refreshed, $"scan: {refreshed.Message}", KvOutcome.NotApplied);
        await dispatcher.PauseAsync(attempt, failure, deadline, cancellationToken).ConfigureAwait(false);
    }

    private KvException Expired(Failure last)
    {
        var message = $"scan: no answer within {FailureTranslation.Seconds(timeout)}; last error: {last.Message}";
        return FailureTranslation.ToException(last, message, KvOutcome.NotApplied);
    }

    private ScanRequest Request(Cursor cursor, long limit, CountOnly countOnly) => new()
    {
        Keyspace = keyspace,
        Start = UnsafeByteOperations.UnsafeWrap(cursor.Part.Start.Memory),
        End = UnsafeByteOperations.UnsafeWrap(cursor.Part.End.Memory),
        Limit = countOnly == CountOnly.Yes
            ? 0 : (uint)Math.Min(options.PageSize > 0 ? options.PageSize : uint.MaxValue,
                limit == long.MaxValue && options.PageSize == 0 ? 0 : limit),
        KeysOnly = options.Content == KvScanContent.KeysOnly,
        CountOnly = countOnly == CountOnly.Yes,
        Descending = options.Order == KvScanOrder.Descending,
        Consistency = (Consistency)options.Consistency,
        MaxStalenessMs = options.Consistency == KvConsistency.Bounded
            ? (uint)options.MaxStaleness.TotalMilliseconds : 0,
        Resume = cursor.Resume,
        PageBytes = cursor.PageSize.Bytes,
        Revision = (cursor.Resume.IsEmpty || snapshot is not null) && cursor.Snapshot is var (_, taken) ? taken : 0,
        Route = new Route { RangeId = cursor.Route!.RangeId, Epoch = cursor.Route.Epoch },
    };

    private RangeRoute? First(KvRange left)
    {
        var topology = dispatcher.Topology.Current;
        if (options.Order == KvScanOrder.Ascending) return topology.Find(keyspace, left.Start.Memory.Span);
        var ranges = topology.RangesOf(keyspace);
        for (var i = ranges.Length - 1; i >= 0; i--)
        {
            if (!KeyIntervals.IsBefore(ranges[i].Start.Span, left.End.Memory.Span)) continue;
            // Return null if the range ends before the remaining interval does. The cached map has such a gap while the
            // client knows only one half of a split, and the keys in the gap must not be skipped.
            return KeyIntervals.Earlier(left.End, ranges[i].End) == left.End ? ranges[i] : null;
        }
        return null;
    }

    private static KvRange Clip(KvRange interval, RangeRoute route) => KeyIntervals.Clip(interval, route.Keys);

    /// <summary>Returns the interval without the part that has been read, or null if nothing remains.</summary>
    private KvRange? Rest(KvRange left, KvRange done)
    {
        if (options.Order == KvScanOrder.Ascending) return done.End == left.End ? null : left with { Start = done.End };
        return done.Start == left.Start ? null : left with { End = done.Start };
    }

    private KvRange Behind(KvRange left, ByteString key) =>
        options.Order == KvScanOrder.Descending
            ? left with { End = new KvBytes(key.Memory) } : left with { Start = new KvBytes((byte[])[.. key.Span, 0]) };

    private sealed class Cursor
    {
        public KvRange Left;
        /// <summary>
        /// The interval after the last returned key, from which the scan restarts if the resume token cannot be used.
        /// </summary>
        public KvRange Behind;
        public KvRange Part;
        /// <summary>
        /// The current part of the given snapshot. Without one, for a range that needs several pages, its keys and the
        /// revision at which the first page was read.
        /// </summary>
        public (KvRange Keys, ulong Revision)? Snapshot;
        public ByteString Resume = ByteString.Empty;
        public RangeRoute? Route;
        /// <summary>The id of the keyspace that the earlier pages came from, or null before the first page.</summary>
        public ulong? KeyspaceId;
        public ulong Node;
        public readonly PageSize PageSize = new();
    }

    private enum CountOnly
    {
        No,
        Yes,
    }
}
