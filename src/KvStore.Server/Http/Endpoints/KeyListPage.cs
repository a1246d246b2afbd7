extern alias sdk;
using Google.Protobuf;
using KvStore.Protocol.V1;
using KvStore.Server.Keys;
using sdk::KvStore.Client;
using sdk::KvStore.Client.Internal;
using sdk::KvStore.Client.Internal.Snapshots;
using sdk::KvStore.Client.Internal.Watching;

namespace KvStore.Server.Http.Endpoints;

/// <summary>One page of a list. Keys that contain the delimiter are replaced by their common prefixes.</summary>
/// <param name="interval">The keys from the start of this page to the end of the list.</param>
/// <param name="options">The options of the scan.</param>
/// <param name="limit">The maximum number of entries and prefixes.</param>
internal sealed class KeyListPage(KvRange interval, KvScanOptions options, int limit)
{
    /// <summary>The size of keys and values at which the page ends, even if it has not reached its limit.</summary>
    public const int BytesMax = 1 << 20;

    /// <summary>Scans with a delimiter fetch few keys at a time, because most of them may be skipped.</summary>
    private const int DelimitedScanKeys = 32;

    private readonly List<WatchPosition> _positions = [];
    private int _bytes;

    public required byte[] Delimiter { get; init; }

    /// <summary>The number of leading bytes of a key in which the delimiter is ignored.</summary>
    public required int PrefixLength { get; init; }

    /// <summary>Whether the later pages of the list will be read from <see cref="Snapshot"/> too.</summary>
    public required bool KeepsSnapshot { get; init; }

    /// <summary>
    /// The revisions of all remaining keys of the list. If it is null, the page reads the current state, and sets it
    /// unless it needs no snapshot of the later ranges.
    /// </summary>
    public required IReadOnlyList<WatchPosition>? Snapshot { get; set; }

    public List<KvEntry> Entries { get; } = [];

    public List<KvBytes> Prefixes { get; } = [];

    /// <summary>The keys after this page, or null if there are none.</summary>
    public KvRange? Rest { get; private set; } = KeyIntervals.IsEmpty(interval) ? null : interval;

    /// <summary>The intervals that were scanned and their revisions, in key order.</summary>
    public IEnumerable<WatchPosition> Positions =>
        _positions.OrderBy(part => part.Interval.Start, KeyIntervals.KeyOrder);

    private int Count => Entries.Count + Prefixes.Count;

    public async Task ReadAsync(HttpCall call)
    {
        if (Rest is not { } keys) return;
        if (await TryScanOneRangeAsync(call, keys).ConfigureAwait(false) is { } first && AddFirst(first, keys)) return;

        var keyspace = call.CreateClient().Keyspace(call.Target.Keyspace);
        var paging = options with { PageSize = Delimiter.Length > 0 ? DelimitedScanKeys : 0 };
        if (Snapshot is null)
        {
            first = await keyspace.Pager(paging).ReadFirstPageAsync(keys, limit + 1, call.Ended).ConfigureAwait(false);
            var scan = new SnapshotScan(keyspace, paging);
            var needsLaterRanges = first.HasSeveralSnapshots && (KeepsSnapshot || first.Answer.Kvs.Count <= limit
                || Delimiter.Length > 0);
            if (needsLaterRanges && scan.TakesSnapshot)
            {
                await scan.InNewSnapshotAsync(keys, RestartAsync, call.Ended).ConfigureAwait(false);
                return;
            }
            if (AddFirst(first, keys)) return;
        }
        await FillAsync(keyspace.Pager(paging, Snapshot), call.Ended).ConfigureAwait(false);

        async Task<bool> RestartAsync(IReadOnlyList<WatchPosition> snapshot)
        {
            Clear();
            Rest = keys;
            Snapshot = snapshot;
            return await FillAsync(keyspace.Pager(paging, snapshot), call.Ended).ConfigureAwait(false);
        }
    }

    private void Clear()
    {
        Entries.Clear();
        Prefixes.Clear();
        _positions.Clear();
        _bytes = 0;
    }

    /// <summary>Adds the result of the first scan. Within one range, its revision becomes the snapshot.</summary>
    /// <returns>Whether the page is complete.</returns>
    private bool AddFirst(ScanPage first, KvRange keys)
    {
        if (!first.HasSeveralSnapshots) Snapshot ??= [new(keys, RangeId: 0, first.Answer.Header.Revision)];
        if (AddAll(first)) return true;

        Continue(first.Covered);
        return Rest is null;
    }

    /// <summary>Removes keys that have been read from the beginning of <see cref="Rest"/>.</summary>
    private void Continue(KvRange done)
    {
        if (Rest is not { } rest) return;
        Rest = options.Order == KvScanOrder.Ascending
            ? KeyIntervals.Behind(rest, done.End) : KeyIntervals.Before(rest, done.Start);
    }

    /// <returns>Whether the page is full and another key follows.</returns>
    private async Task<bool> FillAsync(ScanPager pager, CancellationToken cancellationToken)
    {
        while (Rest is { } rest)
            if (await ScanAsync(pager, rest, cancellationToken).ConfigureAwait(false)) return true;
        return false;
    }

    /// <summary>
    /// Scans an interval within one range with a single call, which costs far less than a view of the SDK. Returns null
    /// if the list needs the SDK's logic, also because the range has just been replaced.
    /// </summary>
    private async ValueTask<ScanPage?> TryScanOneRangeAsync(HttpCall call, KvRange keys)
    {
        // A replica that lags may lack the snapshot's revision, and only the SDK waits for it.
        var canPin = Snapshot is null || (Snapshot is [{ Revision: > 0 }] && !options.AcceptsStaleness);
        if (Delimiter.Length > 0 || !canPin) return null;

        var request = new ScanRequest
        {
            Keyspace = call.Target.Keyspace, Limit = (uint)limit + 1, PerRange = true,
            Start = UnsafeByteOperations.UnsafeWrap(keys.Start.Memory),
            End = UnsafeByteOperations.UnsafeWrap(keys.End.Memory),
            KeysOnly = options.Content == KvScanContent.KeysOnly, Descending = options.Order == KvScanOrder.Descending,
            Consistency = (Consistency)options.Consistency, MaxStalenessMs = call.Target.ReadMaxStaleness(),
        };
        var map = call.Ranges.Map;
        var range = map.FindKeyspace(request.Keyspace) is { } known ? map.Resolve(known.Id, keys.Start.Span) : null;
        if (range is null || !range.Keys.Covers(new(keys.Start.Memory, keys.End.Memory))) return null;
        if (Snapshot is [var pinned])
            request.Resume = new ScanPosition(range.Id.Value, pinned.Revision,
                request.Descending ? keys.End.Memory : keys.Start.Memory).Encode();

        var answer = await call.CallAsync<ScanRequest, ScanResponse>(request).ConfigureAwait(false);
        if ((answer.Header.RangeId, answer.Header.Epoch) != (range.Id.Value, range.Epoch)) return null;
        return new ScanPage(answer,
            answer.Next.IsEmpty ? keys : ScanPager.Through(keys, answer.Kvs[^1].Key.Memory, options.Order));
    }

    /// <summary>Scans until the page is full, the keys run out, or a common prefix allows to skip keys.</summary>
    /// <returns>Whether the page is full and another key follows.</returns>
    private async Task<bool> ScanAsync(ScanPager pager, KvRange keys, CancellationToken cancellationToken)
    {
        var prefixesBefore = Prefixes.Count;
        await foreach (var page in pager.ReadPagesAsync(keys, limit - Count + 1, cancellationToken)
            .ConfigureAwait(false))
        {
            if (AddAll(page)) return true;
            if (Prefixes.Count > prefixesBefore) return false;
        }
        Rest = null;
        return false;
    }

    /// <returns>Whether this page is full and another key follows.</returns>
    private bool AddAll(ScanPage scanned)
    {
        _positions.Add(new(scanned.Covered, scanned.Answer.Header.RangeId, scanned.Answer.Header.Revision));
        foreach (var entry in scanned.Answer.Kvs.Select(KvEntry.From))
        {
            if (Rest is not { } rest || !KeyIntervals.Contains(rest, entry.Key)) continue;
            if (Count == limit || _bytes >= BytesMax) return true;
            Continue(Add(entry));
        }
        return false;
    }

    /// <summary>Adds the entry or its common prefix, and returns the keys that this item stands for.</summary>
    private KvRange Add(KvEntry entry)
    {
        var at = Delimiter.Length == 0 ? -1 : entry.Key.Span[PrefixLength..].IndexOf(Delimiter);
        if (at < 0)
        {
            Entries.Add(entry);
            _bytes += entry.Key.Length + entry.Value.Length;
            return KvRange.Single(entry.Key);
        }
        KvBytes prefix = entry.Key.Span[..(PrefixLength + at + Delimiter.Length)];
        Prefixes.Add(prefix);
        _bytes += prefix.Length;
        return KvRange.Prefix(prefix);
    }
}
