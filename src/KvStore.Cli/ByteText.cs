using System.Text;

namespace KvStore.Cli;

/// <summary>
/// Bytes as text that loses none: what is no UTF-8 stands as lone surrogates, U+DC80 to U+DCFF for the bytes 80 to FF,
/// which no UTF-8 gives. So arguments in any encoding go through a parser of texts.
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

    /// <exception cref="CommandException">
    /// It holds half of a surrogate pair that stands for no byte: a system whose arguments are texts can give one.
    /// </exception>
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

    /// <summary>Whether it stands for nothing but UTF-8.</summary>
    public static bool IsText(string text)
    {
        for (var i = 0; i < text.Length; i++)
            if (IsEscape(text, i)) return false;
        return true;
    }

    private static bool IsEscape(string text, int at) =>
        text[at] is >= '\uDC80' and <= '\uDCFF' && (at == 0 || !char.IsHighSurrogate(text[at - 1]));
}
