using System.Text.Json.Nodes;

namespace KvStore.Linearizability.Indexes;

/// <summary>
/// A model of a secondary index on JSON documents. It compares parsed values, and shares no code or encoding with the
/// store under test. The samples of each field are few, and some are different spellings of one value.
/// </summary>
public sealed record ModelIndex(string Name, params ModelField[] Fields)
{
    /// <summary>The unique index on lower-cased names, which the workloads never drop.</summary>
    public static ModelIndex Names { get; } = new("name", new ModelField("name", ModelFieldType.Text,
        "\"ann\"", "\"ANN\"", "\"\\u0061nn\"", "\"anna\"", "\"ann\\u0000\"", "\"Åsa\"", "\"åsa\"", "\"bo\"", "\"Cy\"",
        "\"dee\"", "\"zoe\"", "\"\"") { IsLowercase = true }) { IsUnique = true };

    public static IReadOnlyList<ModelIndex> All { get; } =
    [
        Names,
        new("place", new ModelField("city", ModelFieldType.Text, "\"Os\"", "\"Oslo\"", "\"oslo\""),
            new ModelField("age", ModelFieldType.Integer, "-256", "-1", "0", "7", "255", "256")),
        new("tags", new ModelField("tags", ModelFieldType.Text, "\"a\"", "\"ab\"", "\"b\"") { IsArray = true }),
        new("visit", new ModelField("time", ModelFieldType.Time, "\"2026-01-01T12:00:00Z\"",
                "\"2026-01-01T13:00:00+01:00\"", "\"2026-01-01T12:30:00+02:00\"", "\"2026-01-01T12:00:00.5Z\""),
            new ModelField("score", ModelFieldType.Number, "-10", "-1.5", "0", "0.25", "2", "2.0", "1e1"))
        {
            IsUnique = true,
        },
    ];

    /// <summary>
    /// A unique index on a folded and required field. <see cref="All"/> omits it, because it needs cluster version 7.
    /// </summary>
    public static ModelIndex Logins { get; } = new("login", new ModelField("login", ModelFieldType.Text,
        "\"José\"", "\"JOSE\\u0301\"", "\"jose\"", "\"ΝΙΚΟΣ\"", "\"νικος\"", "\"Weiß\"", "\"WEISS\"", "\"ann\"",
        "\"Bo\"", "\"\"") { IsFolded = true, IsRequired = true }) { IsUnique = true };

    /// <summary>Tenants in the order of their keys. The name of one is a prefix of the others.</summary>
    public static IReadOnlyList<string> Tenants { get; } = ["t-1", "t", "t1"];

    /// <summary>An index on lower-cased handles, which are unique within each tenant.</summary>
    public static ModelIndex Handles { get; } = new("handle", TenantField(""),
        new ModelField("handle", ModelFieldType.Text, "\"ann\"", "\"ANN\"", "\"bo\"", "\"cy\"", "\"dee\"", "\"\"")
        {
            IsLowercase = true,
        }) { IsUnique = true };

    /// <summary>The indexes that are local to a tenant, which need cluster version 8.</summary>
    public static IReadOnlyList<ModelIndex> Local { get; } =
    [
        Handles,
        new("teams", TenantField("s"),
            new ModelField("teams", ModelFieldType.Text, "\"a\"", "\"ab\"", "\"b\"") { IsArray = true }),
    ];

    public bool IsUnique { get; init; }

    public static ModelIndex Find(string name) =>
        All.Append(Logins).Concat(Local).FirstOrDefault(index => index.Name == name)
        ?? throw new FormatException($"there is no index \"{name}\"");

    /// <summary>Returns the field values of each entry. A value that is not a JSON object has no entries.</summary>
    public IEnumerable<IComparable[]> EntriesOf(KeyValuePair<string, string> record) =>
        record.Value.StartsWith('{') && JsonNode.Parse(record.Value) is JsonObject document
            ? Fields.Aggregate((IEnumerable<IComparable[]>)[[]], (entries, field) => entries.SelectMany(
                entry => field.ValuesIn(record.Key, document).Select(next => entry.Append(next).ToArray())))
            : [];

    /// <summary>Whether a JSON value lacks a required field, or has null for it.</summary>
    public bool Refuses(string value) =>
        Fields.Any(field => field.IsRequired && (JsonNode.Parse(value) as JsonObject)?[field.Member] is null);

    /// <summary>Describes two records that violate the uniqueness of the index, or returns null.</summary>
    public string? FindDuplicate(IEnumerable<KeyValuePair<string, string>> records)
    {
        if (!IsUnique) return null;
        var holders = new SortedDictionary<IComparable[], KeyValuePair<string, string>>(EntryOrder);
        foreach (var record in records)
        foreach (var entry in EntriesOf(record))
            if (!holders.TryAdd(entry, record)) return $"{holders[entry]} and {record} have the same {Name}";
        return null;
    }

    internal static Comparer<IComparable[]> EntryOrder { get; } = Comparer<IComparable[]>.Create(
        (left, right) => left.Zip(right, ModelField.Compare).FirstOrDefault(order => order != 0));

    private static ModelField TenantField(string subprefix) =>
        new(subprefix, ModelFieldType.Tenant, [.. Tenants.Select(tenant => $"\"{tenant}\"")]);
}
