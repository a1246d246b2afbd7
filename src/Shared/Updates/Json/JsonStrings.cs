using System.Globalization;
using System.Runtime.CompilerServices;
using System.Text;

namespace KvStore.Shared.Updates.Json;

/// <summary>
/// Decodes, encodes and compares JSON strings. Each argument in UTF-8 starts with the opening quote of a valid string,
/// and may continue after its closing quote.
/// </summary>
internal static class JsonStrings
{
    /// <summary>The characters that may follow a backslash, other than 'u'.</summary>
    public const string Escapes = "\"\\/bfnrt";
    private const string Unescaped = "\"\\/\b\f\n\r\t";
    private const int End = -1;

    /// <summary>A number that callers cannot know, so that they cannot choose names with colliding hashes.</summary>
    private static readonly ulong ProcessSeed = (ulong)HashCode.Combine(1) << 32 | (uint)HashCode.Combine(2);

    public static string Decode(ReadOnlySpan<byte> text)
    {
        var decoded = new StringBuilder();
        for (int offset = 1, next; (next = Read(text, ref offset)) != End;)
        {
            if (next <= char.MaxValue) decoded.Append((char)next);
            else decoded.Append(char.ConvertFromUtf32(next));
        }
        return decoded.ToString();
    }

    public static bool AreEqual(ReadOnlySpan<byte> a, ReadOnlySpan<byte> b)
    {
        for (int i = 1, j = 1, next; (next = Read(a, ref i)) == Read(b, ref j);)
            if (next == End) return true;
        return false;
    }

    /// <summary>Returns the same hash for equal strings and seeds, but only within one process.</summary>
    public static ulong Hash(ReadOnlySpan<byte> text, int seed)
    {
        var hash = Mix(ProcessSeed, seed);
        for (int offset = 1, next; (next = Read(text, ref offset)) != End;) hash = Mix(hash, next);
        return hash;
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

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static ulong Mix(ulong hash, int value)
    {
        hash = (hash + (uint)value) * 0x9E3779B97F4A7C15;
        return hash ^ hash >> 32;
    }

    /// <summary>Reads the next code point or unpaired surrogate, or returns <see cref="End"/>.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    private static int Read(ReadOnlySpan<byte> text, ref int offset)
    {
        var first = text[offset];
        var (next, length) = first is (byte)'\\' or >= 0x80
            ? ReadLong(text[offset..]) : (first == '"' ? End : first, 1);
        offset += length;
        return next;
    }

    private static (int CodePoint, int Length) ReadLong(ReadOnlySpan<byte> text)
    {
        if (text[0] != '\\')
        {
            Rune.DecodeFromUtf8(text, out var rune, out var length);
            return (rune.Value, length);
        }
        if (text[1] != 'u') return (Unescaped[Escapes.IndexOf((char)text[1], StringComparison.Ordinal)], 2);
        var unit = ParseHex(text[2..6]);
        return char.IsHighSurrogate(unit) && text[6..].StartsWith("\\u"u8) && ParseHex(text[8..12]) is var low
            && char.IsLowSurrogate(low) ? (char.ConvertToUtf32(unit, low), 12) : (unit, 6);
    }

    private static char ParseHex(ReadOnlySpan<byte> digits) =>
        (char)ushort.Parse(digits, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);
}
