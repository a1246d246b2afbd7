using Google.Protobuf;
using KvStore.Client.Internal.Keys;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal;

/// <summary>The calls that concern the revisions of a single range: queries and explicit compaction.</summary>
internal sealed class RevisionCalls(KvClient client, string keyspace, KeyPrefix prefix)
{
    private readonly RetryingCalls _calls = new(client);

    public async Task<KvQueryResult> QueryAsync(KvRange range, KvQueryOptions options,
        CancellationToken cancellationToken)
    {
        var scan = CallOptionChecks.Checked(options.Scan);
        var timeout = client.TimeoutOf(scan.Timeout);
        var request = RequestOf(prefix.Add(range), options);
        var (entries, left) = (new List<KvEntry>(), scan.Limit > 0 ? scan.Limit : long.MaxValue);
        var pageSize = scan.PageSize > 0 ? scan.PageSize : int.MaxValue;
        for (ScanResponse? first = null; ;)
        {
            request.Limit = (uint)Math.Min(left, pageSize);
            var page = await _calls.CallForKeyAsync("query", keyspace, request.Start.Memory, timeout,
                (node, call) => new Kv.KvClient(node).ScanAsync(request, call).ResponseAsync, cancellationToken,
                attemptMax: timeout).ConfigureAwait(false);
            first ??= page;
            entries.AddRange(page.Kvs.Select(kv => prefix.Strip(KvEntry.From(kv))));
            left -= page.Kvs.Count;
            if (left == 0 || page.Next.IsEmpty)
                return new KvQueryResult(entries, options.CountOnly ? (long)page.Count : entries.Count,
                    (long)first.TotalCount, !page.Next.IsEmpty, first.Header.Revision);
            (request.Resume, request.TotalCount) = (page.Next, false);
            // Use a follower read for the later pages. They may come from another replica, and a follower read makes
            // that replica catch up to at least the revision of the first page.
            if (request.Consistency is Consistency.Stale or Consistency.Bounded)
                request.Consistency = Consistency.Follower;
        }
    }

    public async Task CompactAsync(ulong revision, KvBytes key, CancellationToken cancellationToken)
    {
        var timeout = client.Options.Timeout;
        var request = new CompactRequest { Keyspace = keyspace, Key = StoredKey(key), Revision = revision };
        var mayHaveCompacted = false;
        try
        {
            await _calls.CallAsync("compact", "compact", group: 0, timeout,
                (node, call) => new Kv.KvClient(node).CompactAsync(request, call).ResponseAsync, cancellationToken,
                unknown: () => mayHaveCompacted = true).ConfigureAwait(false);
        }
        catch (KvCompactedException) when (mayHaveCompacted)
        {
            // An earlier attempt performed the compaction, but its response was lost.
            return;
        }
    }

    public async Task<KvRevisionBounds> GetBoundsAsync(KvBytes key, CancellationToken cancellationToken)
    {
        var timeout = client.Options.Timeout;
        var request = new DescribeHistoryRequest { Keyspace = keyspace, Key = StoredKey(key) };
        var history = await _calls.CallForKeyAsync("describe_history", keyspace, request.Key.Memory, timeout,
            (node, call) => new Kv.KvClient(node).DescribeHistoryAsync(request, call).ResponseAsync, cancellationToken)
            .ConfigureAwait(false);
        return new KvRevisionBounds(history.OldestRevision, history.Header.Revision);
    }

    private ByteString StoredKey(KvBytes key) => ByteString.CopyFrom(prefix.Add(KvRange.From(key)).Start.Span);

    /// <summary>
    /// Builds the scan request of a query. Requesting the total count also makes the node refuse an interval that spans
    /// ranges.
    /// </summary>
    private ScanRequest RequestOf(KvRange stored, KvQueryOptions options) => new()
    {
        Keyspace = keyspace, Start = ByteString.CopyFrom(stored.Start.Span), End = ByteString.CopyFrom(stored.End.Span),
        Revision = options.Revision, TotalCount = true, CountOnly = options.CountOnly,
        SortBy = (SortTarget)options.SortBy, Descending = options.Scan.Order == KvScanOrder.Descending,
        KeysOnly = options.Scan.Content == KvScanContent.KeysOnly,
        MinModRevision = options.MinModRevision, MaxModRevision = options.MaxModRevision,
        MinCreateRevision = options.MinCreateRevision, MaxCreateRevision = options.MaxCreateRevision,
        Consistency = (Consistency)options.Scan.Consistency,
        MaxStalenessMs = options.Scan.Consistency == KvConsistency.Bounded
            ? (uint)options.Scan.MaxStaleness.TotalMilliseconds : 0,
    };
}
