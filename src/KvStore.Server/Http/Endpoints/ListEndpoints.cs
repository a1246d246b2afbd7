extern alias sdk;
using KvStore.Node.SnapshotReads;
using KvStore.Protocol.Paging;
using KvStore.Server.Http.Json;
using KvStore.Server.Keys;
using KvStore.StateMachine;
using KvStore.Storage.Engine;
using sdk::KvStore.Client;
using sdk::KvStore.Client.Internal.Watching;

namespace KvStore.Server.Http.Endpoints;

/// <summary>Lists and counts the keys of an interval.</summary>
internal static class ListEndpoints
{
    public const int LimitMax = 10_000;

    private const int LimitDefault = 100;

    public static Task ListAsync(HttpCall call) => StartSendingAsync(call).Unwrap();

    /// <summary>Does not await the sending, so that the page's objects do not wait for a slow client.</summary>
    private static async Task<Task> StartSendingAsync(HttpCall call)
    {
        var (target, interval) = (call.Target, call.Target.ReadInterval());
        var options = OptionsOf(target) with
        {
            Order = target.Flag("reverse") ? KvScanOrder.Descending : KvScanOrder.Ascending,
            Content = target.Flag("keysOnly") ? KvScanContent.KeysOnly : KvScanContent.KeysAndValues,
        };
        var whole = new PagedScan(interval.Start.Memory, interval.End.Memory, options.Order == KvScanOrder.Descending);
        var (position, snapshot) = SnapshotToken.Split(target.Text("cursor") ?? "", call.Ranges.Map.ClusterId.Span);
        var rest = whole.Resume(position) ?? throw ProblemException.Invalid(PagedScan.InvalidCursorMessage);
        var page = new KeyListPage(new KvRange(rest.Start, rest.End), options,
            (int)(target.Number("limit", LimitMax, min: 1) ?? LimitDefault))
        {
            Delimiter = target.Key("delimiter") ?? [], PrefixLength = target.Key("prefix")?.Length ?? 0,
            KeepsSnapshot = snapshot is not null || target.ReadSnapshotExtent() == SnapshotExtent.All,
            Snapshot = snapshot is null ? null : PartsOf(snapshot, KeyspaceOf(call)),
        };

        HttpExchange.Of(call.Http).IsThrottledOnce = true;
        try
        {
            await page.ReadAsync(call).ConfigureAwait(false);
        }
        catch (KvCompactedException)
        {
            throw SnapshotToken.Expired();
        }

        var cursor = CursorAfter(page, whole, call);
        return call.SendJsonAsync(json =>
        {
            json.WriteObjects("items", page.Entries, entry => json.WriteEntry(entry, options.Content));
            if (page.Delimiter.Length > 0)
                json.WriteObjects("prefixes", page.Prefixes, prefix => json.WriteBytes("prefix", prefix.Span));
            else json.WriteString("readToken", WatchPositions.Of(target.Keyspace, page.Positions).ToText());
            if (cursor is not null) json.WriteString("cursor", cursor);
        });
    }

    public static async Task CountAsync(HttpCall call)
    {
        HttpExchange.Of(call.Http).IsThrottledOnce = true;
        var count = await call.CreateClient()
            .CountAsync(call.Target.ReadInterval(), OptionsOf(call.Target), call.Ended).ConfigureAwait(false);
        await call.SendJsonAsync(json => json.WriteNumber("count", count)).ConfigureAwait(false);
    }

    private static KvScanOptions OptionsOf(RequestTarget target)
    {
        var options = new KvScanOptions
        {
            Consistency = (KvConsistency)target.ReadConsistency(),
            MaxStaleness = TimeSpan.FromMilliseconds(target.ReadMaxStaleness()),
        };
        return target.ReadSnapshotExtent() == SnapshotExtent.Range
            ? options with { Isolation = KvScanIsolation.PerRange } : options;
    }

    /// <summary>Returns null after the last page.</summary>
    private static string? CursorAfter(KeyListPage page, PagedScan whole, HttpCall call)
    {
        if (page.Rest is not { } rest) return null;
        var position = whole.CursorAt((whole.IsDescending ? rest.End : rest.Start).Span);
        if (page is not { KeepsSnapshot: true, Snapshot: { } parts }) return position;

        var keyspace = KeyspaceOf(call);
        var snapshot = new SnapshotRevisions(
            [.. parts.Select(part => (keyspace, part.Interval.Start.Memory, new Revision(part.Revision)))]);
        return SnapshotToken.AddTo(position, snapshot, call.Ranges.Map.ClusterId.Span);
    }

    private static List<WatchPosition> PartsOf(SnapshotRevisions snapshot, KeyspaceId keyspace)
    {
        if (snapshot.Parts.Any(part => part.Keyspace != keyspace)) throw SnapshotToken.Expired();
        return
        [
            .. snapshot.Parts.Select(part =>
                new WatchPosition(new KvRange(part.Keys.Start, part.Keys.End), RangeId: 0, part.Revision.Value)),
        ];
    }

    private static KeyspaceId KeyspaceOf(HttpCall call) =>
        call.Ranges.Resolve(call.Target.Keyspace, default, null).Keyspace;
}
