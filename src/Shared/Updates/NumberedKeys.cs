using System.Globalization;
using System.Text;

namespace KvStore.Shared.Updates;

/// <summary>The keys of a numbered put: a prefix, followed by a number with 20 decimal digits.</summary>
internal static class NumberedKeys
{
    public const int Digits = 20;

    public static byte[] KeyOf(ReadOnlySpan<byte> prefix, long number) =>
        [.. prefix, .. Encoding.ASCII.GetBytes(number.ToString("D20", CultureInfo.InvariantCulture))];

    /// <summary>
    /// Returns an interval that contains the keys of all numbers. The first digit is always 0, because a 64-bit integer
    /// has at most 19 digits.
    /// </summary>
    public static (byte[] Start, byte[] End) IntervalOf(ReadOnlySpan<byte> prefix) =>
        (KeyOf(prefix, 0), [.. prefix, (byte)'1']);
}
