using System.Text;

namespace KvStore.Shared.Text;

/// <summary>Decodes text as editors and shells save it: UTF-8, or whatever a byte order mark (BOM) declares.</summary>
internal static class TextDecoding
{
    /// <summary>The length of the longest byte order mark.</summary>
    public const int MarkBytesMax = 4;

    /// <summary>The cause to report for a text with NUL bytes.</summary>
    public const string HasNulBytes =
        "it contains NUL bytes, so it is binary or UTF-16 without a byte order mark; save it as UTF-8";

    private static readonly Encoding Utf8 = new UTF8Encoding(true, throwOnInvalidBytes: true);

    /// <summary>
    /// The encodings that a byte order mark can declare. UTF-32 comes first, because its little-endian mark starts with
    /// that of UTF-16.
    /// </summary>
    private static readonly Encoding[] Marked =
    [
        new UTF32Encoding(false, true, throwOnInvalidCharacters: true),
        new UTF32Encoding(true, true, throwOnInvalidCharacters: true),
        new UnicodeEncoding(false, true, throwOnInvalidBytes: true),
        new UnicodeEncoding(true, true, throwOnInvalidBytes: true),
        Utf8,
    ];

    /// <summary>
    /// Returns the encoding that a byte order mark declares, or null. The encoding throws on invalid bytes.
    /// </summary>
    public static Encoding? DeclaredBy(ReadOnlySpan<byte> start)
    {
        foreach (var encoding in Marked)
            if (start.StartsWith(encoding.Preamble)) return encoding;
        return null;
    }

    /// <summary>Returns the text without its byte order mark, and with every CRLF or CR replaced by LF.</summary>
    /// <exception cref="TextInputException">The bytes are not valid text.</exception>
    public static string Decode(ReadOnlySpan<byte> bytes)
    {
        var text = Encoding.UTF8.GetString(ToUtf8(bytes));
        if (text.Contains('\0', StringComparison.Ordinal)) throw new TextInputException(HasNulBytes);
        if (DeclaredBy(bytes) is null or UTF8Encoding) RequireUtf8(bytes);
        return text.Replace("\r\n", "\n", StringComparison.Ordinal).Replace('\r', '\n');
    }

    /// <summary>
    /// Removes a byte order mark and converts UTF-16 and UTF-32 to UTF-8. Other bytes are returned unchecked.
    /// </summary>
    /// <exception cref="TextInputException">The bytes are not valid in the declared encoding.</exception>
    private static ReadOnlySpan<byte> ToUtf8(ReadOnlySpan<byte> bytes)
    {
        if (DeclaredBy(bytes) is not { } encoding) return bytes;
        var content = bytes[encoding.Preamble.Length..];
        try
        {
            return encoding is UTF8Encoding ? content : Utf8.GetBytes(encoding.GetString(content));
        }
        catch (DecoderFallbackException e)
        {
            throw new TextInputException(InvalidFor(encoding), e);
        }
    }

    /// <summary>The cause to report for bytes that contradict their byte order mark.</summary>
    public static string InvalidFor(Encoding declared) =>
        $"it has the byte order mark of {declared.WebName.ToUpperInvariant()} but is not valid in that encoding";

    private static void RequireUtf8(ReadOnlySpan<byte> bytes)
    {
        for (int at = 0, length; at < bytes.Length; at += length)
        {
            if (Rune.DecodeFromUtf8(bytes[at..], out _, out length) == System.Buffers.OperationStatus.Done) continue;
            throw new TextInputException(
                $"line {bytes[..at].Count((byte)'\n') + 1} is not valid UTF-8; save the text as UTF-8");
        }
    }
}
