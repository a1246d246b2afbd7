using System.Globalization;

namespace KvStore.Shared.Updates.Json;

/// <summary>
/// Compares JSON values for the <c>test</c> operation of RFC 6902, in one pass over the document. Whitespace, escapes
/// and the order of members do not matter, and numbers are compared exactly, without rounding.
/// </summary>
internal static class JsonEquality
{
    private const int Differs = -1;

    public static bool AreEqual(JsonText document, int actual, IndexedJson patch, int expected) =>
        Match(document, actual, patch, expected) != Differs;

    /// <returns>The end of the document's value, or <see cref="Differs"/>.</returns>
    private static int Match(JsonText document, int actual, IndexedJson patch, int expected)
    {
        if ((document.IsObject(actual) && patch.IsObject(expected))
            || (document.IsArray(actual) && patch.IsArray(expected)))
            return MatchItems(document, actual, patch, expected);
        ReadOnlySpan<byte> a = document.BytesOf(actual), b = patch.BytesOf(expected);
        return a.SequenceEqual(b)
            || (document.IsString(actual) && patch.IsString(expected) && JsonStrings.AreEqual(a, b))
            || (document.IsNumber(actual) && patch.IsNumber(expected) && AreEqualNumbers(a, b))
            ? actual + a.Length : Differs;
    }

    /// <summary>
    /// Advances through both lists of items in step, which compares their lengths. Members are matched by name instead
    /// of by position. Names are unique, so each member of the patch is matched at most once.
    /// </summary>
    private static int MatchItems(JsonText document, int actual, IndexedJson patch, int expected)
    {
        var (item, other, isArray) = (document.FirstItem(actual), patch.FirstItem(expected), document.IsArray(actual));
        while (document.IsItem(item) && patch.IsItem(other))
        {
            if ((isArray ? other : patch.Find(expected, document.Span[item..])) is not { } value) return Differs;
            var end = Match(document, isArray ? item : document.ValueOf(item), patch, value);
            if (end == Differs) return Differs;
            item = document.NextItem(end);
            other = patch.NextItem(patch.EndOf(isArray ? other : patch.ValueOf(other)));
        }
        return document.IsItem(item) || patch.IsItem(other) ? Differs : item + 1;
    }

    /// <summary>A number whose exponent exceeds a 32-bit integer equals only the same spelling.</summary>
    private static bool AreEqualNumbers(ReadOnlySpan<byte> a, ReadOnlySpan<byte> b)
    {
        if (!TrySplit(a, out var digitsA, out var magnitudeA) || !TrySplit(b, out var digitsB, out var magnitudeB))
            return false;
        if (digitsA.IsEmpty || digitsB.IsEmpty) return digitsA.Length == digitsB.Length;
        if (magnitudeA != magnitudeB || (a[0] == '-') != (b[0] == '-')) return false;
        var (i, j) = (0, 0);
        for (; i < digitsA.Length && j < digitsB.Length; i++, j++)
        {
            if (digitsA[i] == '.') i++;
            if (digitsB[j] == '.') j++;
            if (digitsA[i] != digitsB[j]) return false;
        }
        return i == digitsA.Length && j == digitsB.Length;
    }

    /// <param name="number">A JSON number.</param>
    /// <param name="digits">The digits without leading and trailing zeros. They may contain the point.</param>
    /// <param name="magnitude">The number of those digits before the point, after applying the exponent.</param>
    /// <returns>False if the exponent is too large.</returns>
    private static bool TrySplit(ReadOnlySpan<byte> number, out ReadOnlySpan<byte> digits, out long magnitude)
    {
        var end = number.IndexOfAny((byte)'e', (byte)'E');
        var mantissa = end < 0 ? number : number[..end];
        var point = mantissa.IndexOf((byte)'.') is >= 0 and var found ? found : mantissa.Length;
        var first = mantissa.IndexOfAnyInRange((byte)'1', (byte)'9');
        digits = first < 0 ? [] : mantissa[first..(mantissa.LastIndexOfAnyInRange((byte)'1', (byte)'9') + 1)];
        var exponent = 0;
        var isValid = end < 0 || int.TryParse(
            number[(end + 1)..], NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out exponent);
        magnitude = (long)exponent + point - first + (first > point ? 1 : 0);
        return isValid;
    }
}
