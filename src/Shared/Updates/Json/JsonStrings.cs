using System.Globalization;
using System.Text;

namespace KvStore.Shared.Updates.Json;

/// <summary>Decodes and encodes JSON strings.</summary>
internal static class JsonStrings
{
    /// <summary>The characters that may follow a backslash, other than 'u'.</summary>
    public const string Escapes = "\"\\/bfnrt";
    private const string Unescaped = "\"\\/\b\f\n\r\t";

    /// <param name="text">Text that starts with the opening quote of a valid string.</param>
    public static string Decode(ReadOnlySpan<byte> text)
    {
        StringBuilder? decoded = null;
        for (text = text[1..]; ;)
        {
            var stop = text.IndexOfAny((byte)'"', (byte)'\\');
            var plain = Encoding.UTF8.GetString(text[..stop]);
            if (text[stop] == '"') return decoded is null ? plain : decoded.Append(plain).ToString();
            var escape = (char)text[stop + 1];
            (decoded ??= new()).Append(plain).Append(escape == 'u'
                ? (char)ushort.Parse(text.Slice(stop + 2, 4), NumberStyles.AllowHexSpecifier,
                    CultureInfo.InvariantCulture)
                : Unescaped[Escapes.IndexOf(escape, StringComparison.Ordinal)]);
            text = text[(stop + (escape == 'u' ? 6 : 2))..];
        }
    }

    /// <summary>Escapes only quotes, backslashes, control characters and unpaired surrogates.</summary>
    public static byte[] Encode(string text)
    {
        var encoded = new StringBuilder("\"");
        for (var i = 0; i < text.Length; i++)
        {
            var c = text[i];
            if (char.IsSurrogatePair(text, i)) encoded.Append(c).Append(text[++i]);
            else if (c is '"' or '\\') encoded.Append('\\').Append(c);
            else if (c < ' ' || char.IsSurrogate(c)) encoded.Append(CultureInfo.InvariantCulture, $"\\u{(int)c:x4}");
            else encoded.Append(c);
        }
        return Encoding.UTF8.GetBytes(encoded.Append('"').ToString());
    }
}
