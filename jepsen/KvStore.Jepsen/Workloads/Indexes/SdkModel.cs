using System.Text.Json.Nodes;
using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Linearizability.Indexes;

namespace KvStore.Jepsen.Workloads.Indexes;

/// <summary>Converts between the model of indexes and the SDK's types. The metamorphic test shares this file.</summary>
internal static class SdkModel
{
    public static KvIndexDefinition On(this ModelIndex index, string prefix) => new(prefix, index.Name,
    [
        .. index.Fields.Select(field => field.Type == ModelFieldType.Tenant
            ? KvIndexField.Tenant(subprefix: field.Member)
            : new KvIndexField($"/{field.Member}", Enum.Parse<KvIndexFieldType>(field.Type.ToString()))
            {
                IsLowercase = field.IsLowercase, IsArray = field.IsArray, IsFolded = field.IsFolded,
                IsRequired = field.IsRequired,
            }),
    ]) { IsUnique = index.IsUnique };

    public static KvIndexQuery ToSdk(this ModelQuery query) => new()
    {
        Equal = [.. query.Equal.Select(ValueOf)], StartsWith = query.StartsWith,
        From = query.Lower is { IsExclusive: false } from ? ValueOf(from.Json) : default(KvKeyPart?),
        After = query.Lower is { IsExclusive: true } after ? ValueOf(after.Json) : default(KvKeyPart?),
        Through = query.Upper is { IsExclusive: false } through ? ValueOf(through.Json) : default(KvKeyPart?),
        Before = query.Upper is { IsExclusive: true } before ? ValueOf(before.Json) : default(KvKeyPart?),
        Order = query.IsDescending ? KvScanOrder.Descending : KvScanOrder.Ascending,
    };

    /// <summary>Follows the cursors of a query to its end.</summary>
    public static async Task<List<KeyValuePair<string, string>>> ReadPagesAsync(KvIndexQuery query,
        Func<KvIndexQuery, Task<KvPage<KvEntry>>> read)
    {
        List<KeyValuePair<string, string>> records = [];
        do
        {
            var page = await read(query);
            records.AddRange(page.Items.Select(entry => KeyValuePair.Create(entry.KeyText, entry.ValueText)));
            query = query with { Cursor = page.NextCursor };
        }
        while (query.Cursor is not null);
        return records;
    }

    public static async Task<Dictionary<string, string>> ReadRecordsAsync(this IKvOperations reader, string prefix) =>
        await reader.ScanAsync(KvRange.Prefix(prefix), new KvScanOptions { Isolation = KvScanIsolation.Snapshot })
            .ToDictionaryAsync(entry => entry.KeyText, entry => entry.ValueText);

    private static KvKeyPart ValueOf(string json)
    {
        var value = JsonNode.Parse(json)!.AsValue();
        if (value.TryGetValue(out string? text)) return text;
        if (value.TryGetValue(out long integer)) return integer;
        return value.GetValue<double>();
    }
}
