using System.Text;

namespace KvStore.Cli;

/// <summary>
/// Converts arbitrary bytes to a string and back without loss, so that arguments in any encoding can pass through the
/// command-line parser. Bytes 0x80 to 0xFF that are not valid UTF-8 are mapped to the lone surrogates U+DC80 to U+DCFF,
/// which valid UTF-8 never produces.
/// </summary>
internal static class ByteText
{
    private const char Escapes = '\uDC00';

    public static string Of(ReadOnlySpan<byte> bytes)
    {
        if (System.Text.Unicode.Utf8.IsValid(bytes)) return Encoding.UTF8.GetString(bytes);
        var text = new StringBuilder(bytes.Length);
        while (!bytes.IsEmpty)
        {
            if (Rune.DecodeFromUtf8(bytes, out var rune, out var length) == System.Buffers.OperationStatus.Done)
            {
                text.Append(rune.ToString());
                bytes = bytes[length..];
                continue;
            }
            text.Append((char)(Escapes + bytes[0]));
            bytes = bytes[1..];
        }
        return text.ToString();
    }

    /// <exception cref="CommandException">The text contains a lone surrogate that is not an escaped byte. This can
    /// happen on operating systems that pass arguments as strings.</exception>
    public static byte[] Bytes(string text)
    {
        for (var i = 0; i < text.Length; i++)
        {
            if (char.IsSurrogatePair(text, i)) i++;
            else if (char.IsSurrogate(text[i]) && !IsEscape(text, i)) throw HalfOfPair(text, i);
        }
        if (IsText(text)) return Encoding.UTF8.GetBytes(text);
        var bytes = new List<byte>(text.Length);
        for (var i = 0; i < text.Length; i++)
        {
            if (IsEscape(text, i))
            {
                bytes.Add((byte)(text[i] - Escapes));
                continue;
            }
            var length = char.IsSurrogatePair(text, i) ? 2 : 1;
            bytes.AddRange(Encoding.UTF8.GetBytes(text, i, length));
            i += length - 1;
        }
        return [.. bytes];
    }

    private static CommandException HalfOfPair(string text, int at) => new(ExitCode.Usage,
        $"character {at + 1}, U+{(int)text[at]:X4}, is half of a surrogate pair and cannot be encoded; use "
        + "--key-encoding hex for binary keys");

    /// <summary>Returns whether the string represents valid UTF-8, meaning that it contains no escaped bytes.</summary>
    public static bool IsText(string text)
    {
        for (var i = 0; i < text.Length; i++)
            if (IsEscape(text, i)) return false;
        return true;
    }

    private static bool IsEscape(string text, int at) =>
        text[at] is >= '\uDC80' and <= '\uDCFF' && (at == 0 || !char.IsHighSurrogate(text[at - 1]));
}
