using System.Text.Json;
using KvStore.Client.Indexes;
using KvStore.Protocol.V1;

namespace KvStore.Client.Internal.Indexes;

/// <summary>Converts the values of a query to JSON. The node checks their types.</summary>
internal static class IndexFilters
{
    /// <exception cref="KvInvalidArgumentException">The query has two lower or two upper bounds.</exception>
    public static IndexFilter Of(KvIndexQuery query)
    {
        if (query is { From: not null, After: not null } or { Through: not null, Before: not null })
            throw new KvInvalidArgumentException(
                "A query can have only one lower bound (From or After) and one upper bound (Through or Before).");
        var filter = new IndexFilter
        {
            Equal = { query.Equal.Select(ValueOf) },
            Lower = BoundOf(query.From, query.After),
            Upper = BoundOf(query.Through, query.Before),
        };
        if (query.StartsWith is { } start) filter.StartsWith = Checked(start);
        return filter;

        IndexBound? BoundOf(KvKeyPart? inclusive, KvKeyPart? exclusive) =>
            (inclusive ?? exclusive) is { } bound
                ? new() { Value = ValueOf(bound), Exclusive = inclusive is null } : null;

        IndexValue ValueOf(KvKeyPart value) => query.ParsesStrings && value.Kind == KvKeyPartKind.String
            ? new() { Literal = Checked(value.AsString()) } : new() { Json = JsonOf(value) };
    }

    private static string JsonOf(KvKeyPart value) => value.Kind switch
    {
        KvKeyPartKind.Boolean => value.AsBoolean() ? "true" : "false",
        KvKeyPartKind.Integer or KvKeyPartKind.Double or KvKeyPartKind.Decimal => value.ToString(),
        KvKeyPartKind.Bytes => $"\"{Convert.ToBase64String(value.AsBytes())}\"",
        _ => $"\"{JsonEncodedText.Encode(Checked(value.ToString()))}\"",
    };

    /// <summary>Refuses an unpaired surrogate, which would otherwise be sent as a replacement character.</summary>
    private static string Checked(string text)
    {
        _ = Utf8Text.LengthOf(text, "value of the query");
        return text;
    }
}
