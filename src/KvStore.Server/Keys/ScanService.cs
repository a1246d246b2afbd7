using Google.Protobuf;
using KvStore.Node;
using KvStore.Protocol.V1;
using KvStore.Server.Forwarding;
using KvStore.Server.Memory;
using KvStore.Server.Requests;
using KvStore.Server.Telemetry;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;
using RangeDescriptor = KvStore.StateMachine.Placement.RangeDescriptor;
using SortTarget = KvStore.Storage.Engine.SortTarget;

namespace KvStore.Server.Keys;

/// <summary>
/// Reads the pages of a scan. A page covers one range, and all pages of a range use the same snapshot revision. The
/// resume token carries the scan across range boundaries. Both parts of a split have the history of the range, so a
/// scan keeps its revision for all keys of the range in which it began.
/// </summary>
internal sealed class ScanService(KvNode node, RangeResolver ranges)
{
    private const int PageKeysMax = 100_000;

    /// <summary>Returns the request's route, which applies only to the first page.</summary>
    public static Route? RouteOf(ScanRequest request) => request.Resume.IsEmpty ? request.Route : null;

    /// <summary>Returns the range that the next page reads.</summary>
    /// <exception cref="NodeException">The keyspace is unknown, or the interval or token is invalid.</exception>
    public RangeDescriptor RangeOf(ScanRequest request)
    {
        if (!request.End.IsEmpty && request.Start.Span.SequenceCompareTo(request.End.Span) > 0)
            throw NodeException.Invalid("end: must not sort before start");
        if (request.TotalCount || SelectionOf(request) != default) CheckSelection(request);
        if (RouteOf(request) is { } route) return ranges.Find(route.RangeId, route.Epoch);
        var position = ScanPosition.Of(request);
        if (!request.Descending) return ranges.Resolve(request.Keyspace, position.Key.Span, null);
        return LastBefore(request.Keyspace, position.Key);
    }

    public async ValueTask<ScanResponse> PageAsync(RangeDescriptor range, ScanRequest request, RecordedCall recorded,
        Reservation memory, TimeSpan? timeLimit, CancellationToken cancellationToken)
    {
        var position = ScanPosition.Of(request);
        if (request.Revision != 0 && position.Revision != request.Revision && !Covers(range, request))
            throw NodeException.Invalid(
                $"revision: the interval extends beyond range {range.Id}, and a revision belongs to one range. "
                + "Scan each range's part separately");
        var selection = SelectionOf(request);
        var isSorted = selection.SortBy != SortTarget.Key;
        if (request.TotalCount || selection != default) CheckSelection(request);
        if ((request.TotalCount || isSorted) && !Covers(range, request))
            throw NodeException.Invalid(
                $"{(isSorted ? "sort_by" : "total_count")}: the interval extends beyond range {range.Id}. "
                + "Scan each range's part separately");
        var (start, end) = position.RestOf(request);
        (start, end) = new KeyBounds(start, end).Within(range.Keys);
        var revision = request.Revision == 0 ? position.Revision : request.Revision;
        var at = revision == 0 ? (Revision?)null : new Revision(revision);
        var bytesMax = PageSizeLimits.For(request.PageBytes);
        // Most scans end with their first page, so it overtakes the later pages of long scans. All pages of etcd lists,
        // which begin with a count, have one rank, so that new lists do not starve those that have been admitted.
        var cost = request.Resume.IsEmpty && !request.TotalCount ? bytesMax / 8 : PageSizeLimits.Default;
        using var pacer = ReadPacer.For(memory.Call, cost, bytesMax, cancellationToken);
        pacer?.TimeLimit = timeLimit;
        var query = new ScanQuery(new RangeRoute(range.Id, range.Epoch), start, end,
            request.Limit == 0 ? PageKeysMax : (int)Math.Min(request.Limit, PageKeysMax), bytesMax,
            request.KeysOnly ? ScanContent.KeysOnly : ScanContent.KeysAndValues,
            request.Descending ? ScanOrder.Descending : ScanOrder.Ascending,
            request.CountOnly ? ScanResultKind.Count : ScanResultKind.Records,
            (ReadConsistency)request.Consistency, TimeSpan.FromMilliseconds(request.MaxStalenessMs), at)
            {
                Selection = selection, After = isSorted && !request.Resume.IsEmpty ? position.Key : default,
                Counted = request.TotalCount ? (request.Start.Memory, request.End.Memory) : null, Trace = recorded,
                Pacer = pacer,
            };
        var answer = await BudgetedReads.ScanAsync(node, query, memory, cancellationToken).ConfigureAwait(false);
        var response = new ScanResponse
        {
            Header = new ResponseHeader
            {
                RangeId = range.Id.Value, Epoch = range.Epoch, Revision = answer.Revision.Value,
            },
            Count = (ulong)answer.Count, TotalCount = (ulong)answer.TotalCount, NewestRevision = answer.Newest.Value,
            Next = Next(range, request, answer, position.Range == 0 ? range.Id.Value : position.Range),
        };
        var clock = new TtlClock(node, range.Group);
        foreach (var value in answer.Values)
        {
            response.Kvs.Add(CommandResponses.ToProto(value, clock));
            recorded.Bytes += value.Key.Length + value.Value.Length;
        }
        return response;
    }

    private static KeySelection SelectionOf(ScanRequest request) => new((SortTarget)request.SortBy,
        request.MinModRevision, request.MaxModRevision, request.MinCreateRevision, request.MaxCreateRevision);

    /// <summary>
    /// Validates the request's selection options. The check also runs before forwarding, because a node of an earlier
    /// release would ignore these fields.
    /// </summary>
    private void CheckSelection(ScanRequest request)
    {
        if ((SortTarget)request.SortBy is < SortTarget.Key or > SortTarget.Value)
            throw NodeException.Invalid($"sort_by: {(int)request.SortBy} is not known to this node");
        ranges.Map.Require(ClusterFeature.Queries);
    }

    private static bool Covers(RangeDescriptor range, ScanRequest request) =>
        range.Keys.Covers(new KeyBounds(request.Start.Memory, request.End.Memory));

    private ByteString Next(RangeDescriptor range, ScanRequest request, ScanAnswer answer, ulong origin)
    {
        if (answer.More)
        {
            var last = answer.Values[^1].Key;
            // An ascending scan resumes at the key's successor. A descending scan uses the key as its exclusive end.
            ReadOnlyMemory<byte> key =
                request.Descending || request.SortBy != Protocol.V1.SortTarget.Key ? last : (byte[])[.. last.Span, 0];
            return new ScanPosition(origin, answer.Revision.Value, key).Encode();
        }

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
