using Google.Protobuf;
using KvStore.Node;
using KvStore.Node.SnapshotReads;
using KvStore.Protocol.V1;
using KvStore.Raft;
using KvStore.Server.Forwarding;
using KvStore.Server.Memory;
using KvStore.Server.Requests;
using KvStore.Server.Telemetry;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;
using RangeDescriptor = KvStore.StateMachine.Placement.RangeDescriptor;
using SortTarget = KvStore.Storage.Engine.SortTarget;

namespace KvStore.Server.Keys;

/// <summary>
/// Reads the pages of a scan. A page covers one range, and the resume token carries the scan and its snapshot across
/// range boundaries. A scan per range has only the revision of its current range in the token. Both parts of a split
/// have the history of the range, so that revision holds for all keys of the range in which it was read.
/// </summary>
internal sealed class ScanService(KvNode node, RangeResolver ranges)
{
    private const int PageKeysMax = 100_000;

    private ReadOnlySpan<byte> ClusterId => ranges.Map.ClusterId.Span;

    /// <summary>Returns the request's route, which applies only to the first page.</summary>
    public static Route? RouteOf(ScanRequest request) => request.Resume.IsEmpty ? request.Route : null;

    /// <summary>Returns the range that the next page reads.</summary>
    /// <exception cref="NodeException">The keyspace is unknown, or the interval or token is invalid.</exception>
    public RangeDescriptor RangeOf(ScanRequest request)
    {
        if (!request.End.IsEmpty && request.Start.Span.SequenceCompareTo(request.End.Span) > 0)
            throw NodeException.Invalid("end: must not sort before start");
        CheckSortTarget(request);
        if (RouteOf(request) is { } route) return ranges.Find(route.RangeId, route.Epoch);
        var position = ScanPosition.Of(request);
        if (!request.Descending) return ranges.Resolve(request.Keyspace, position.Key.Span, null);
        return LastBefore(request.Keyspace, position.Key);
    }

    public async ValueTask<ScanResponse> PageAsync(RangeDescriptor range, ScanRequest request, RecordedCall recorded,
        Reservation memory, TimeSpan? timeLimit, MonotonicTime deadline, CancellationToken cancellationToken)
    {
        var position = ScanPosition.Of(request);
        if (request.Revision != 0 && position.Revision != request.Revision && !Covers(range, request))
            throw NodeException.Invalid(
                $"revision: the interval extends beyond range {range.Id}, and a revision belongs to one range. "
                + "Scan each range's part separately");
        var selection = SelectionOf(request);
        var isSorted = selection.SortBy != SortTarget.Key;
        if ((request.TotalCount || isSorted) && !Covers(range, request))
            throw NodeException.Invalid(
                $"{(isSorted ? "sort_by" : "total_count")}: the interval extends beyond range {range.Id}. "
                + "Scan each range's part separately");

        if (!Covers(range, request) && StartsSnapshot(request) && !AcceptsStaleness(request))
            position = position with
            {
                Snapshot = await TakeSnapshotAsync(range, request, deadline).ConfigureAwait(false),
            };
        var (keys, at) = PartToRead(range, request, position);

        var bytesMax = PageSizeLimits.For(request.PageBytes);
        // Most scans end with their first page, so it overtakes the later pages of long scans. All pages of etcd lists,
        // which begin with a count, have one rank, so that new lists do not starve those that have been admitted.
        var cost = request.Resume.IsEmpty && !request.TotalCount ? bytesMax / 8 : PageSizeLimits.Default;
        using var pacer = ReadPacer.For(memory.Call, cost, bytesMax, cancellationToken);
        pacer?.TimeLimit = timeLimit;
        var query = new ScanQuery(new RangeRoute(range.Id, range.Epoch), keys.Start, keys.End,
            request.Limit == 0 ? PageKeysMax : (int)Math.Min(request.Limit, PageKeysMax), bytesMax,
            request.KeysOnly ? ScanContent.KeysOnly : ScanContent.KeysAndValues,
            OrderOf(request), request.CountOnly ? ScanResultKind.Count : ScanResultKind.Records,
            (ReadConsistency)request.Consistency, TimeSpan.FromMilliseconds(request.MaxStalenessMs), at)
            {
                Selection = selection, After = isSorted && !request.Resume.IsEmpty ? position.Key : default,
                Counted = request.TotalCount ? (request.Start.Memory, request.End.Memory) : null, Trace = recorded,
                Pacer = pacer,
            };
        var answer = await ReadAsync(query, request, memory, cancellationToken).ConfigureAwait(false);

        // Within one range, the revision of the first page is the snapshot. An SDK, which has a route, keeps it itself.
        if (answer.More && request.Route is null && Covers(range, request) && StartsSnapshot(request))
            position = position with
            {
                Snapshot = SnapshotToken.Encode(SnapshotRevisions.Of([new(range, answer.Revision)]), ClusterId),
            };

        var response = new ScanResponse
        {
            Header = new ResponseHeader
            {
                RangeId = range.Id.Value, Epoch = range.Epoch, Revision = answer.Revision.Value,
            },
            Count = (ulong)answer.Count, TotalCount = (ulong)answer.TotalCount, NewestRevision = answer.Newest.Value,
            Next = position.Snapshot.IsEmpty
                ? Next(range, request, answer, position.Range == 0 ? range.Id.Value : position.Range)
                : NextInSnapshot(position, keys, request, answer),
        };
        var clock = new TtlClock(node, range.Group);
        foreach (var value in answer.Values)
        {
            response.Kvs.Add(CommandResponses.ToProto(value, clock));
            recorded.Bytes += value.Key.Length + value.Value.Length;
        }
        return response;
    }

    private static ScanOrder OrderOf(ScanRequest request) =>
        request.Descending ? ScanOrder.Descending : ScanOrder.Ascending;

    private static bool AcceptsStaleness(ScanRequest request) =>
        request.Consistency is Consistency.Bounded or Consistency.Stale;

    private bool StartsSnapshot(ScanRequest request) =>
        request is { Resume.IsEmpty: true, PerRange: false, Revision: 0, TotalCount: false }
        && request.SortBy == Protocol.V1.SortTarget.Key
        && ClusterFeature.SnapshotScans.IsEnabledAt(ranges.Map.ClusterVersion);

    private async Task<byte[]> TakeSnapshotAsync(RangeDescriptor range, ScanRequest request, MonotonicTime deadline)
    {
        // Key locks refuse bounds that are longer than a key. The shortened interval still has all keys of the scan.
        var keyBytesMax = CommandLimits.Frozen(range.IsEtcd, ranges.Map.ClusterVersion).LongestKey;
        var keys = new KeyBounds(request.Start.Memory[..Math.Min(request.Start.Length, keyBytesMax)],
            request.End.Memory[..Math.Min(request.End.Length, keyBytesMax + 1)]);
        var scope = new SnapshotScope([range.Keyspace], [keys])
        {
            NeedsQuorum = request.Consistency == Consistency.Quorum,
        };

        var taken = await SnapshotService.TakeAsync(node.Snapshots, scope, deadline).ConfigureAwait(false);
        return taken.Count == 0 ? [] : SnapshotToken.Encode(SnapshotRevisions.Of(taken), ClusterId);
    }

    /// <summary>Returns the keys that the page may read, and their revision, which is null for the newest.</summary>
    private (KeyBounds Keys, Revision? At) PartToRead(RangeDescriptor range, ScanRequest request, ScanPosition position)
    {
        var (start, end) = position.RestOf(request);
        var keys = new KeyBounds(start, end).Within(range.Keys);
        if (request.Revision != 0) return (keys, new Revision(request.Revision));
        if (position.Snapshot.IsEmpty) return (keys, position.Revision == 0 ? null : new Revision(position.Revision));

        var part = SnapshotToken.Decode(position.Snapshot.Span, ClusterId)
            .FirstPartOf(range.Keyspace, keys, OrderOf(request));
        return (keys.Within(part.Keys), part.Revision);
    }

    private async ValueTask<ScanAnswer> ReadAsync(ScanQuery query, ScanRequest request, Reservation memory,
        CancellationToken cancellationToken)
    {
        try
        {
            return await BudgetedReads.ScanAsync(node, query, memory, cancellationToken).ConfigureAwait(false);
        }
        catch (NodeException e) when (e.Error.Code == NodeErrorCode.Compacted && request.Revision == 0)
        {
            throw new NodeException(e.Error with { Message = Protocol.Paging.PagedScan.ExpiredSnapshotMessage });
        }
    }

    private static KeySelection SelectionOf(ScanRequest request) => new((SortTarget)request.SortBy,
        request.MinModRevision, request.MaxModRevision, request.MinCreateRevision, request.MaxCreateRevision);

    private static void CheckSortTarget(ScanRequest request)
    {
        if ((SortTarget)request.SortBy is < SortTarget.Key or > SortTarget.Value)
            throw NodeException.Invalid($"sort_by: {(int)request.SortBy} is not known to this node");
    }

    private static bool Covers(RangeDescriptor range, ScanRequest request) =>
        range.Keys.Covers(new KeyBounds(request.Start.Memory, request.End.Memory));

    /// <summary>An ascending scan resumes at the last key's successor, and any other scan at that key.</summary>
    private static ReadOnlyMemory<byte> KeyAfter(ScanAnswer answer, ScanRequest request)
    {
        var last = answer.Values[^1].Key;
        return request.Descending || request.SortBy != Protocol.V1.SortTarget.Key ? last : (byte[])[.. last.Span, 0];
    }

    /// <param name="position">The position of this page.</param>
    /// <param name="keys">The keys that this page could read.</param>
    /// <param name="request">The scan.</param>
    /// <param name="answer">This page.</param>
    private static ByteString NextInSnapshot(ScanPosition position, KeyBounds keys, ScanRequest request,
        ScanAnswer answer)
    {
        if (answer.More) return (position with { Key = KeyAfter(answer, request) }).Encode();

        var isComplete = request.Descending
            ? keys.Start.Span.SequenceCompareTo(request.Start.Span) <= 0
            : KeyBounds.Reaches(keys.End.Span, request.End.Span);
        var boundary = request.Descending ? keys.Start : keys.End;
        return isComplete ? ByteString.Empty : (position with { Key = boundary }).Encode();
    }

    private ByteString Next(RangeDescriptor range, ScanRequest request, ScanAnswer answer, ulong origin)
    {
        if (answer.More) return new ScanPosition(origin, answer.Revision.Value, KeyAfter(answer, request)).Encode();

        if (request.Descending)
            return range.Start.IsEmpty || range.Start.Span.SequenceCompareTo(request.Start.Span) <= 0
                ? ByteString.Empty : At(range.Start);
        return KeyBounds.Reaches(range.End.Span, request.End.Span) ? ByteString.Empty : At(range.End);

        ByteString At(ReadOnlyMemory<byte> boundary) =>
            (request.Revision != 0 || (origin != range.Id.Value && WasSplitAt(origin, boundary.Span))
                ? new ScanPosition(origin, answer.Revision.Value, boundary) : new(0, 0, boundary)).Encode();
    }

    /// <summary>
    /// Whether the key lies inside a range that has been replaced by a split, move or merge recorded in the cluster
    /// map.
    /// </summary>
    private bool WasSplitAt(ulong range, ReadOnlySpan<byte> key) =>
        ranges.Map.HandOffs.Concat(ranges.Map.EndedHandOffs).SelectMany(handOff => handOff.Sources)
            .FirstOrDefault(source => source.Id.Value == range) is { } replaced
        && replaced.Contains(key) && !replaced.Start.Span.SequenceEqual(key);

    // Finds the range that holds the keys just below an exclusive end. An empty end selects the last range.
    private RangeDescriptor LastBefore(string keyspace, ReadOnlyMemory<byte> end)
    {
        var first = ranges.Resolve(keyspace, default, null);
        var candidates = ranges.Map.Ranges.Where(r => r.Keyspace == first.Keyspace);
        return candidates.Last(r => KeyBounds.IsBefore(r.Start.Span, end.Span));
    }
}
