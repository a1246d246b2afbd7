using System.Text;

namespace KvStore.Node;

/// <summary>
/// Limits the size of error messages, which can quote any input. A size is that of the longest encoding that gRPC uses,
/// in which '%' and each byte that is not printable ASCII take three bytes.
/// </summary>
internal static class ErrorText
{
    public const int BytesMax = 4096;

    private const string Gap = "...";

    /// <summary>The most bytes per UTF-16 code unit.</summary>
    private const int CharBytesMax = 9;

    public static int SizeOf(string text)
    {
        var size = 0;
        foreach (var rune in text.EnumerateRunes()) size += SizeOf(rune);
        return size;
    }

    /// <summary>Omits the middle of a long message, because its end often states the outcome or the remedy.</summary>
    public static string Shorten(string text, int bytesMax = BytesMax)
    {
        if (text.Length <= bytesMax / CharBytesMax || (text.Length <= bytesMax && SizeOf(text) <= bytesMax))
            return text;
        var (head, tail, half) = (0, text.Length, (bytesMax - Gap.Length) / 2);
        for (var left = half; ;)
        {
            Rune.DecodeFromUtf16(text.AsSpan(head), out var rune, out var length);
            if ((left -= SizeOf(rune)) < 0) break;
            head += length;
        }
        for (var left = half; ;)
        {
            Rune.DecodeLastFromUtf16(text.AsSpan(0, tail), out var rune, out var length);
            if ((left -= SizeOf(rune)) < 0) break;
            tail -= length;
        }
        return string.Concat(text.AsSpan(0, head), Gap, text.AsSpan(tail));
    }

    private static int SizeOf(Rune rune) =>
        rune.Value is >= ' ' and <= '~' and not '%' ? 1 : 3 * rune.Utf8SequenceLength;
}
