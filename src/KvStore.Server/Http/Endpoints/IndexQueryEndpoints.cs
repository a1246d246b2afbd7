extern alias sdk;
using System.Text.Json;
using KvStore.Protocol.V1;
using KvStore.Server.Http.Json;
using sdk::KvStore.Client;

namespace KvStore.Server.Http.Endpoints;

/// <summary>
/// Queries and counts the records of an index. A GET has its filter in the URL, where values have no quotes. A POST has
/// it in the body, where values are JSON, and can be part of a transaction.
/// </summary>
internal static class IndexQueryEndpoints
{
    /// <summary>The parameter for the values of the leading fields, which is given once for each field.</summary>
    public const string Equal = "eq";

    public static Task QueryByUrlAsync(HttpCall call) => QueryAsync(call, new QueryIndexRequest
    {
        Filter = FilterOf(call.Target), Descending = call.Target.Flag("reverse"),
        Limit = (uint)(call.Target.Number("limit", ListEndpoints.LimitMax, min: 1) ?? 0),
        Cursor = call.Target.Text("cursor") ?? "", Snapshot = KeepsSnapshot(call.Target.Text("snapshot")),
    });

    public static async Task QueryByBodyAsync(HttpCall call) => await QueryAsync(call, await call.ReadJsonAsync(
        json => new QueryIndexRequest
        {
            Filter = FilterOf(json), Descending = json.Flag("reverse") ?? false,
            Limit = (uint)(json.Number("limit", ListEndpoints.LimitMax, min: 1) ?? 0),
            Cursor = json.Text("cursor") ?? "", Transaction = json.Object("transaction", IndexJson.ReadTransaction),
            Snapshot = KeepsSnapshot(json.Text("snapshot")),
        }).ConfigureAwait(false)).ConfigureAwait(false);

    public static Task CountByUrlAsync(HttpCall call) =>
        CountAsync(call, new CountIndexRequest { Filter = FilterOf(call.Target) });

    public static async Task CountByBodyAsync(HttpCall call) => await CountAsync(call, await call.ReadJsonAsync(
        json => new CountIndexRequest
        {
            Filter = FilterOf(json), Transaction = json.Object("transaction", IndexJson.ReadTransaction),
        }).ConfigureAwait(false)).ConfigureAwait(false);

    private static async Task QueryAsync(HttpCall call, QueryIndexRequest request)
    {
        request.Index = call.Target.ReadIndex();
        request.Consistency = call.Target.ReadConsistency();
        var page = await call.CallAsync<QueryIndexRequest, QueryIndexResponse>(request).ConfigureAwait(false);
        await call.SendJsonAsync(json =>
        {
            json.WriteObjects("items", page.Records, record =>
            {
                json.WriteEntry(KvEntry.From(record));
                // A record that the transaction has not committed yet has no revisions, like a deleted key.
                if (record is { CreateRevision: 0, Version: 0 }) json.WriteBytes("value", record.Value.Span);
            });
            if (page.Cursor.Length > 0) json.WriteString("cursor", page.Cursor);
            WriteReadToken(json, call, page.Conditions);
        }).ConfigureAwait(false);
    }

    private static async Task CountAsync(HttpCall call, CountIndexRequest request)
    {
        request.Index = call.Target.ReadIndex();
        request.Consistency = call.Target.ReadConsistency();
        var result = await call.CallAsync<CountIndexRequest, CountIndexResponse>(request).ConfigureAwait(false);
        await call.SendJsonAsync(json =>
        {
            json.WriteNumber("count", result.Count);
            WriteReadToken(json, call, result.Conditions);
        }).ConfigureAwait(false);
    }

    private static bool KeepsSnapshot(string? extent) => extent switch
    {
        null or "page" => false,
        "all" => true,
        _ => throw ProblemException.Invalid("snapshot: expected all or page"),
    };

    private static void WriteReadToken(Utf8JsonWriter json, HttpCall call, IndexConditions? conditions)
    {
        if (conditions is not null) json.WriteString("readToken", IndexReadToken.Of(call.Target.Keyspace, conditions));
    }

    private static IndexFilter FilterOf(RequestTarget target) =>
        FilterOf(target.Texts(Equal), target.Text, target.Text("startsWith"), text => new() { Literal = text });

    private static IndexFilter FilterOf(JsonInput json) =>
        FilterOf(json.RawTexts(Equal), json.RawText, json.Text("startsWith"), text => new() { Json = text });

    private static IndexFilter FilterOf(IEnumerable<string> equal, Func<string, string?> bound, string? startsWith,
        Func<string, IndexValue> valueOf)
    {
        var filter = new IndexFilter
        {
            Equal = { equal.Select(valueOf) }, Lower = BoundOf("ge", "gt"), Upper = BoundOf("le", "lt"),
        };
        if (startsWith is not null) filter.StartsWith = startsWith;
        return filter;

        IndexBound? BoundOf(string inclusive, string exclusive) => (bound(inclusive), bound(exclusive)) switch
        {
            (null, null) => null,
            ({ } text, null) => new() { Value = valueOf(text) },
            (null, { } text) => new() { Value = valueOf(text), Exclusive = true },
            _ => throw ProblemException.Invalid($"a query accepts either {inclusive} or {exclusive}, but not both"),
        };
    }
}
