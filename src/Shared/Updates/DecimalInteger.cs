using System.Buffers.Text;
using System.Globalization;
using System.Text;

namespace KvStore.Shared.Updates;

/// <summary>The stored form of a signed 64-bit integer: an optional minus sign, followed by ASCII digits.</summary>
internal static class DecimalInteger
{
    /// <summary>The length of the longest formatted integer, which is <see cref="long.MinValue"/>.</summary>
    public const int BytesMax = 20;

    public static bool TryParse(ReadOnlySpan<byte> text, out long number)
    {
        number = 0;
        return text.Length > 0 && text[0] != '+' && Utf8Parser.TryParse(text, out number, out var consumed)
            && consumed == text.Length;
    }

    public static byte[] Format(long number) => Encoding.ASCII.GetBytes(number.ToString(CultureInfo.InvariantCulture));

    /// <summary>Adds two integers. Returns false if the sum overflows.</summary>
    public static bool TryAdd(long number, long delta, out long sum)
    {
        sum = unchecked(number + delta);
        return ((number ^ sum) & (delta ^ sum)) >= 0;
    }
}
