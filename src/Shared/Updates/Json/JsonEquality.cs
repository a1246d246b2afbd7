using System.Globalization;
using System.Text;

namespace KvStore.Shared.Updates.Json;

/// <summary>
/// Compares JSON values for the <c>test</c> operation of RFC 6902. Whitespace, escapes and the order of members do not
/// matter, and numbers are compared exactly, without rounding.
/// </summary>
internal static class JsonEquality
{
    public static bool AreEqual(JsonValue a, JsonValue b)
    {
        if (a.IsString && b.IsString) return JsonStrings.Decode(a.Bytes) == JsonStrings.Decode(b.Bytes);
        if (a.IsNumber && b.IsNumber) return Normalize(a.Bytes) == Normalize(b.Bytes);
        if (!(a.IsArray && b.IsArray) && !(a.IsObject && b.IsObject)) return a.Bytes.SequenceEqual(b.Bytes);
        if (a.Items().Count() != b.Items().Count()) return false;
        if (a.IsArray) return a.Items().Zip(b.Items()).All(pair => AreEqual(pair.First, pair.Second));
        var members = b.Items().ToDictionary(member => member.Name, StringComparer.Ordinal);
        return a.Items().All(member => members.TryGetValue(member.Name, out var other) && AreEqual(member, other));
    }

    /// <summary>
    /// Returns the same text for equal numbers. A number whose exponent exceeds a 32-bit integer equals only the same
    /// spelling.
    /// </summary>
    private static string Normalize(ReadOnlySpan<byte> number)
    {
        var text = Encoding.ASCII.GetString(number);
        var parts = text.Split('e', 'E');
        var exponent = 0;
        if (parts is [_, var given]
            && !int.TryParse(given, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out exponent))
            return text;
        var mantissa = parts[0].Split('.');
        var digits = string.Concat(mantissa).TrimStart('-', '0');
        if (digits.Length == 0) return "0";
        var magnitude = (long)exponent + digits.Length - (mantissa is [_, var fraction] ? fraction.Length : 0);
        return string.Create(CultureInfo.InvariantCulture,
            $"{(text[0] == '-' ? '-' : '+')} {digits.TrimEnd('0')} {magnitude}");
    }
}
