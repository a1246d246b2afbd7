using System.Text;

namespace KvStore.Shared.Text;

/// <summary>Decodes text as editors and shells save it: UTF-8, or whatever a byte order mark (BOM) declares.</summary>
internal static class TextDecoding
{
    /// <summary>The cause to report for a text with NUL bytes.</summary>
    public const string HasNulBytes =
        "it contains NUL bytes, so it is binary or UTF-16 without a byte order mark; save it as UTF-8";

    /// <summary>
    /// Replaces invalid bytes, because an exception could not name their line. Unicode reserves this code point for
    /// internal use.
    /// </summary>
    public const char Invalid = '\uFFFF';

    private const char ReplacementCharacter = '\uFFFD';

    public static readonly Encoding Utf8 = Encoding.GetEncoding(Encoding.UTF8.CodePage,
        EncoderFallback.ExceptionFallback, new DecoderReplacementFallback(Invalid.ToString()));

    /// <summary>Returns the text without its byte order mark, and with every CRLF or CR replaced by LF.</summary>
    /// <exception cref="TextInputException">The bytes are not valid text.</exception>
    public static string Decode(byte[] bytes)
    {
        using var reader = new StreamReader(new MemoryStream(bytes), Utf8, detectEncodingFromByteOrderMarks: true);
        var text = reader.ReadToEnd().Replace("\r\n", "\n", StringComparison.Ordinal).Replace('\r', '\n');
        if (text.Contains('\0', StringComparison.Ordinal)) throw new TextInputException(HasNulBytes);

        var invalidAt = text.IndexOf(InvalidOf(reader.CurrentEncoding), StringComparison.Ordinal);
        if (invalidAt < 0) return text;

        var line = text.AsSpan(0, invalidAt).Count('\n') + 1;
        throw new TextInputException($"{DescribeInvalid(reader.CurrentEncoding, line)}; save the text as UTF-8");
    }

    /// <summary>
    /// Returns the character that stands for invalid bytes. An encoding that <see cref="StreamReader"/> has detected
    /// always uses U+FFFD.
    /// </summary>
    public static char InvalidOf(Encoding encoding) =>
        encoding.DecoderFallback is DecoderReplacementFallback { DefaultString: [ReplacementCharacter] }
            ? ReplacementCharacter : Invalid;

    public static string DescribeInvalid(Encoding encoding, long line)
    {
        var cause = $"line {line} is not valid {encoding.WebName.ToUpperInvariant()}";
        return InvalidOf(encoding) == Invalid ? cause : $"{cause}, or has the replacement character U+FFFD";
    }
}
