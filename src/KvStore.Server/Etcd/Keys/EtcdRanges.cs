using KvStore.Etcd.Translation;
using KvStore.Etcd.V3;
using KvStore.Node;
using KvStore.Server.Memory;
using KvStore.Server.Pipeline;
using KvStore.Server.Requests;
using Native = KvStore.Protocol.V1;

namespace KvStore.Server.Etcd.Keys;

/// <summary>Serves etcd's Range with a native get, or with the pages of a native scan at one revision.</summary>
internal sealed class EtcdRanges(NestedCalls native, EtcdHeaders headers)
{
    /// <summary>
    /// The memory overhead that is counted for each key-value entry of a response. The entry's .NET objects really take
    /// twice as much, but the memory budget multiplies the size of every response by two.
    /// </summary>
    private const int EntryOverheadBytes = 128;
    /// <summary>
    /// With more concurrent lists, a new list begins with a small page, because it drops that page if it proves to be
    /// large and has to wait.
    /// </summary>
    private const int ListsWithLargeStartMax = 4;
    /// <summary>
    /// The maximum number of entries per page in key order, and the threshold for packing a top-level response. The
    /// objects of larger pages survive garbage collections, which then stall the node.
    /// </summary>
    private const int EntriesMax = 8_000;

    /// <summary>The pages of a single response are large, because each costs a round trip to the leader.</summary>
    private static readonly PageSize JoinedPage = new(6 << 20, EntriesMax);
    private static readonly PageSize StreamedPage = new(1 << 20, EntriesMax), CrowdedPage = new(1 << 20, 1_000);

    private readonly UnaryHandler<Native.GetRequest, Native.GetResponse> _get =
        native.Unary<Native.GetRequest, Native.GetResponse>();
    private readonly UnaryHandler<Native.ScanRequest, Native.ScanResponse> _scan =
        native.Unary<Native.ScanRequest, Native.ScanResponse>();
    private int _lists;

    /// <summary>Reads the whole response to a call. If it is long, it is packed, and can only be sent.</summary>
    public Task<RangeResponse> ListAsync(EtcdKeyspace keyspace, RangeRequest request, RequestContext context) =>
        ResponseSizeTracker.BuildAsync(context, size => ReadAsync(keyspace, request, size, context, EntriesMax));

    /// <summary>Reads a key or an interval, and adds its size to that of the call's response.</summary>
    public async Task<RangeResponse> ReadAsync(EtcdKeyspace keyspace, RangeRequest request, ResponseSizeTracker size,
        RequestContext context, int packedFrom = int.MaxValue)
    {
        if (!RangeTranslation.IntervalOf(request).HasEnd)
        {
            var found = await GetAsync(keyspace, request, context).ConfigureAwait(false);
            size.Add(SizeOf(found));
            return found;
        }
        for (var before = size.Bytes; ; size.Bytes = before)
        {
            var lists = Interlocked.Increment(ref _lists);
            try
            {
                var isCrowded = lists > ListsWithLargeStartMax || context.Memory.Budget?.Reads.Lists.Waiting > 0;
                return await JoinPagesAsync(keyspace, request, size, packedFrom,
                    isCrowded && !size.HasPermit ? CrowdedPage : JoinedPage, context).ConfigureAwait(false);
            }
            catch (Exception e) when (request.Revision <= 0 && IsCompacted(e))
            {
                // The first page's revision was compacted before the last page was read. The caller asked for the
                // newest revision, so the read starts again.
                context.CancellationToken.ThrowIfCancellationRequested();
            }
            finally
            {
                Interlocked.Decrement(ref _lists);
            }
        }
    }

    /// <summary>Yields the result in parts, so that it need not fit into memory.</summary>
    public async IAsyncEnumerable<RangeResponse> StreamAsync(EtcdKeyspace keyspace, RangeRequest request,
        RequestContext context)
    {
        if (!RangeTranslation.IntervalOf(request).HasEnd)
            yield return await GetAsync(keyspace, request, context).ConfigureAwait(false);
        else
            await foreach (var (part, _) in
                PagesAsync(keyspace, request, StreamedPage, StreamedPage, context).ConfigureAwait(false))
                yield return part;
    }

    public static bool IsCompacted(Exception error) => Errors.Of(error)?.Code == NodeErrorCode.Compacted;

    public async Task<RangeResponse> GetAsync(EtcdKeyspace keyspace, RangeRequest request, RequestContext context)
    {
        var found = await _get(RangeTranslation.ToGet(request, keyspace.Name), context).ConfigureAwait(false);
        var response = RangeTranslation.ToResponse(request, found.Kv);
        response.Header = headers.Of(keyspace, (long)found.Header.Revision);
        return response;
    }

    private static long SizeOf(RangeResponse part) =>
        part.Kvs.Sum(static entry => (long)EntryOverheadBytes + entry.Key.Length + entry.Value.Length);

    private async Task<RangeResponse> JoinPagesAsync(EtcdKeyspace keyspace, RangeRequest request,
        ResponseSizeTracker size, int packedFrom, PageSize firstPage, RequestContext context)
    {
        RangeResponse? joined = null;
        await foreach (var (part, keysLeft) in
            PagesAsync(keyspace, request, firstPage, JoinedPage, context).ConfigureAwait(false))
        {
            var bytes = SizeOf(part);
            size.Add(bytes, joined is null ? keysLeft * (bytes / Math.Max(1, part.Kvs.Count)) : 0);
            if (joined is null) joined = part;
            else joined.MergeFrom(part);
            if (keysLeft > 0 && joined.Kvs.Count >= packedFrom) joined.Pack();
        }
        return joined!;
    }

    /// <summary>
    /// Yields at least one page, each with an upper bound on the number of keys that remain. Only the last page has the
    /// header, the count and <c>more</c>.
    /// </summary>
    private async IAsyncEnumerable<(RangeResponse Part, long KeysLeft)> PagesAsync(EtcdKeyspace keyspace,
        RangeRequest request, PageSize firstPage, PageSize laterPages, RequestContext context)
    {
        var scan = RangeTranslation.ToScan(request, keyspace.Name);
        var limit = request.Limit > 0 ? request.Limit : long.MaxValue;
        firstPage.ApplyTo(scan, limit);
        var page = await _scan(scan, context).ConfigureAwait(false);
        // Clients start watches from the header's revision, so it must be the revision that was read, unless the client
        // requested a specific revision.
        var revision = request.Revision > 0 ? page.NewestRevision : page.Header.Revision;
        var (count, returned) = ((long)(scan.CountOnly ? page.Count : page.TotalCount), 0L);
        while (true)
        {
            var part = new RangeResponse { Kvs = { Capacity = page.Kvs.Count } };
            foreach (var entry in page.Kvs) part.Kvs.Add(RangeTranslation.ToEtcd(entry));
            returned += page.Kvs.Count;
            if (scan.CountOnly || page.Next.IsEmpty || returned >= limit)
            {
                part.Header = headers.Of(keyspace, (long)revision);
                (part.More, part.Count) = (!scan.CountOnly && !page.Next.IsEmpty, Math.Max(count, returned));
                yield return (part, 0);
                yield break;
            }
            yield return (part, Math.Max(0, Math.Min(limit, count) - returned));
            (scan.Resume, scan.TotalCount) = (page.Next, false);
            laterPages.ApplyTo(scan, limit - returned);
            page = await _scan(scan, context).ConfigureAwait(false);
        }
    }

    private readonly record struct PageSize(uint Bytes, uint Entries)
    {
        public void ApplyTo(Native.ScanRequest scan, long entriesLeft)
        {
            if (scan.CountOnly) return;
            // Unless the list is sorted by key, each page examines the whole interval, so there must be few pages.
            var entries = scan.SortBy == Native.SortTarget.Key ? Entries : int.MaxValue;
            (scan.PageBytes, scan.Limit) = (Bytes, (uint)Math.Min(entries, entriesLeft));
        }
    }
}
