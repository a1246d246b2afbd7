using System.Globalization;
using KvStore.Client;

namespace KvStore.Cli.Exchange;

/// <summary>Converts the fields of imported records to the elements of tuple keys.</summary>
internal static class TupleElements
{
    private const NumberStyles Sign = NumberStyles.AllowLeadingSign;

    private static readonly CultureInfo Invariant = CultureInfo.InvariantCulture;
    private static readonly string[] TimeFormats = ["yyyy-MM-dd'T'HH:mm:ss.FFFFFFFK"];

    /// <summary>Each parser throws <see cref="FormatException"/> or <see cref="OverflowException"/>.</summary>
    private static readonly Dictionary<string, Func<string, KvKeyPart>> Parsers = new()
    {
        ["text"] = text => text,
        ["integer"] = text => text.StartsWith('-')
            ? (KvKeyPart)long.Parse(text, Sign, Invariant) : (KvKeyPart)ulong.Parse(text, Sign, Invariant),
        ["decimal"] = text => decimal.Parse(text, NumberStyles.Float, Invariant),
        ["double"] = text => double.Parse(text, NumberStyles.Float, Invariant),
        ["boolean"] = text => bool.Parse(text),
        ["uuid"] = text => Guid.Parse(text),
        ["time"] = text => DateTimeOffset.ParseExact(text, TimeFormats, Invariant, DateTimeStyles.AssumeUniversal),
        ["date"] = text => DateOnly.ParseExact(text, "yyyy-MM-dd", Invariant),
    };

    public static string TypeNames => string.Join(", ", Parsers.Keys);

    public static bool IsType(string name) => Parsers.ContainsKey(name);

    /// <summary>Returns the element as it appears in a key, or null if the text does not have the type.</summary>
    public static string? Encode(string text, string type)
    {
        try
        {
            var key = KvKey.Of("k", Parsers[type](text));
            return key.ToString()["k/".Length..];
        }
        catch (Exception e) when (e is FormatException or OverflowException or KvInvalidArgumentException)
        {
            return null;
        }
    }
}
