using System.Globalization;
using System.Text.Json.Nodes;

namespace KvStore.Linearizability.Indexes;

/// <summary>
/// A top-level member of a JSON document that an index covers, or the tenant, which is the last but one segment of the
/// key. The member of a tenant field is the text with which the last segment must start.
/// </summary>
/// <param name="Samples">The JSON values that documents and queries use.</param>
public sealed record ModelField(string Member, ModelFieldType Type, params string[] Samples)
{
    public bool IsLowercase { get; init; }

    public bool IsFolded { get; init; }

    public bool IsRequired { get; init; }

    public bool IsArray { get; init; }

    /// <summary>Text compares by code point, which is the order of UTF-8 for all samples.</summary>
    internal static int Compare(IComparable left, IComparable right) =>
        left is string text ? string.CompareOrdinal(text, (string)right) : left.CompareTo(right);

    internal string Draw(Func<int, int> next) => Samples[next(Samples.Length)];

    internal IComparable Parse(string json) => ValueOf(JsonNode.Parse(json)!);

    /// <summary>Returns the distinct values of the field, or none if it is missing or null.</summary>
    internal IEnumerable<IComparable> ValuesIn(string key, JsonObject document) => document[Member] switch
    {
        _ when Type == ModelFieldType.Tenant => key.Split('/') is [.., var tenant, var last]
            && last.StartsWith(Member, StringComparison.Ordinal) ? [ValueOf(JsonValue.Create(tenant)!)] : [],
        null => [],
        JsonArray elements when IsArray => elements.OfType<JsonNode>().Select(ValueOf).Distinct(),
        var value => [ValueOf(value)],
    };

    /// <summary>Folds the lower-case letters that occur in the samples.</summary>
    private static string Fold(char letter) =>
        letter switch { 'é' => "e\u0301", 'ß' => "ss", 'ς' => "σ", _ => letter.ToString() };

    private IComparable ValueOf(JsonNode value) => Type switch
    {
        ModelFieldType.Integer => value.GetValue<long>(),
        ModelFieldType.Number => value.GetValue<double>(),
        ModelFieldType.Time => DateTimeOffset.Parse(value.GetValue<string>(), CultureInfo.InvariantCulture),
        ModelFieldType.Tenant => $"{value.GetValue<string>()}/",
        _ when IsFolded => string.Concat(value.GetValue<string>().ToLowerInvariant().Select(Fold)),
        _ => IsLowercase ? value.GetValue<string>().ToLowerInvariant() : value.GetValue<string>(),
    };
}
