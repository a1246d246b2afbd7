using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;

namespace KvStore.Client.Internal.Values;

/// <summary>Writes and reads the values of one type, and refuses a value that would not come back whole.</summary>
/// <param name="writing">The contract with which values are written.</param>
/// <param name="reading">The options for reading. The first that support the stored members apply.</param>
internal sealed class ValueContract(JsonTypeInfo writing, JsonSerializerOptions[] reading)
{
    public const string UpgradeHint = "See the upgrade steps of 0.10.0.";

    public JsonTypeInfo Writing => writing;

    /// <inheritdoc cref="TypeSurvey.DoubtfulMembers"/>
    public IReadOnlyDictionary<string, string> DoubtfulMembers { get; init; } = new Dictionary<string, string>();

    /// <inheritdoc cref="TypeSurvey.NeedsRoundTrip"/>
    public bool NeedsRoundTrip { get; init; }

    /// <inheritdoc cref="TypeSurvey.Refusal"/>
    public string? Refusal { get; init; }

    /// <exception cref="NotSupportedException">A member would be lost.</exception>
    public byte[] Write<T>(T value)
    {
        if (Refusal is not null) throw new NotSupportedException($"{Refusal} {UpgradeHint}");

        var written = ToFiniteJson(value);
        if (NeedsRoundTrip && Rewrite<T>(written) is { } copied && !copied.AsSpan().SequenceEqual(written))
            RequireSameMembers(written, copied, ToJson(value));
        return written;
    }

    public T? Read<T>(ReadOnlySpan<byte> json)
    {
        for (var at = 0; ; at++)
        {
            try
            {
                return JsonSerializer.Deserialize(json, (JsonTypeInfo<T>)reading[at].GetTypeInfo(typeof(T)));
            }
            catch (Exception e) when (e is NotSupportedException or InvalidOperationException
                && at + 1 < reading.Length)
            {
                // A member without a setter can have a type that cannot be read, such as an interface. Write reads in
                // the same way, so it refuses the values for which skipping that member loses anything.
                continue;
            }
        }
    }

    private byte[] ToJson<T>(T value) => JsonSerializer.SerializeToUtf8Bytes(value, (JsonTypeInfo<T>)writing);

    /// <summary>System.Text.Json refuses NaN and the infinities without the path of their member.</summary>
    private byte[] ToFiniteJson<T>(T value)
    {
        try
        {
            return ToJson(value);
        }
        catch (ArgumentException e) when (FindNonFinite(value) is [_, ..] members)
        {
            throw new NotSupportedException($"JSON cannot represent {string.Join(", ", members)}. Use null, or allow "
                + "such numbers with JsonNumberHandling.AllowNamedFloatingPointLiterals.", e);
        }
    }

    private string[] FindNonFinite<T>(T value)
    {
        var lenient = new JsonSerializerOptions(writing.Options)
        {
            NumberHandling = JsonNumberHandling.AllowNamedFloatingPointLiterals,
        };
        var json = JsonSerializer.SerializeToElement(value, lenient.GetTypeInfo(typeof(T)));

        return [.. ScalarsOf(json, owner: "", path: "$").Select(scalar => scalar.Text).Where(IsNonFinite).Distinct()];

        static bool IsNonFinite(string text) =>
            text[(text.LastIndexOf('=') + 1)..] is "\"NaN\"" or "\"Infinity\"" or "\"-Infinity\"";
    }

    /// <summary>Reads JSON and writes it again. Returns null if the type can only be written.</summary>
    private byte[]? Rewrite<T>(byte[] json)
    {
        try
        {
            return ToJson(Read<T>(json));
        }
        catch (Exception e) when (e is not OutOfMemoryException)
        {
            // Nothing is lost silently, because a read with this type fails too. Other types may read the value.
            return null;
        }
    }

    /// <param name="written">The JSON of the value.</param>
    /// <param name="copied">The JSON of the value after it was read back.</param>
    /// <param name="repeated">The later JSON of the value, which shows the members that change by themselves.</param>
    private void RequireSameMembers(byte[] written, byte[] copied, byte[] repeated)
    {
        var original = ContentsOf(written);
        var copy = ContentsOf(copied);
        var repetition = ContentsOf(repeated);

        var lost = DoubtfulMembers.Keys
            .Where(name => !original[name].SequenceEqual(copy[name]) && original[name].SequenceEqual(repetition[name]))
            .Select(name => DoubtfulMembers[name]).ToList();
        if (lost.Count == 0) return;

        throw new NotSupportedException(
            $"A read would not restore {string.Join(", ", lost)}. Give such a member a setter or a constructor "
            + $"parameter and a type that can be read, or mark it with [JsonIgnore]. {UpgradeHint}");
    }

    /// <summary>Returns the scalars in each doubtful member. They are sorted, because a set can reorder them.</summary>
    private ILookup<string, string> ContentsOf(byte[] json)
    {
        using var document = JsonDocument.Parse(json, new JsonDocumentOptions { MaxDepth = writing.Options.MaxDepth });

        return ScalarsOf(document.RootElement, owner: "", path: "")
            .OrderBy(scalar => scalar.Text, StringComparer.Ordinal)
            .ToLookup(scalar => scalar.Owner, scalar => scalar.Text);
    }

    private IEnumerable<(string Owner, string Text)> ScalarsOf(JsonElement value, string owner, string path) =>
        value.ValueKind switch
        {
            JsonValueKind.Object => value.EnumerateObject().SelectMany(member => ScalarsOf(member.Value,
                DoubtfulMembers.ContainsKey(member.Name) ? member.Name : owner, $"{path}.{member.Name}")),
            JsonValueKind.Array => value.EnumerateArray().SelectMany(item => ScalarsOf(item, owner, path)),
            _ => [(owner, $"{path}={value.GetRawText()}")],
        };
}
