using System.Globalization;
using System.Text;

namespace KvStore.Client.Internal.Keys;

/// <summary>
/// The order-preserving text of a key element, as docs/internals/formats/tuple-keys.md specifies it. Applications store
/// this text, so it must never change. Every character sorts above the '#' that terminates an element, so a shorter
/// value sorts before the values that extend it.
/// </summary>
internal static class TupleEncoding
{
    /// <summary>The length of an element's tag, which consists of a letter for the type and a colon.</summary>
    public const int TagLength = 2;

    /// <summary>
    /// The escape character. It is itself escaped, as are all characters below it, and escaping preserves their order.
    /// </summary>
    private const char Escape = '%';
    private const string DateFormat = "yyyy-MM-dd";
    private const string TimeFormat = "yyyy-MM-dd'T'HH:mm:ss.fffffff'Z'";
    private const ulong SignBit = 1UL << 63;
    private static readonly CultureInfo Invariant = CultureInfo.InvariantCulture;

    public static string Encode(object value) => value switch
    {
        bool boolean => boolean ? "b:true" : "b:false",
        DateOnly date => "d:" + date.ToString(DateFormat, Invariant),
        double number => "f:" + SortableBits(number).ToString("x16", Invariant),
        Guid guid => "g:" + guid.ToString("D"),
        Int128 integer => "i:" + EncodeInteger(integer),
        decimal number => "n:" + EncodeDecimal(number),
        DateTimeOffset time => "t:" + time.ToString(TimeFormat, Invariant),
        byte[] bytes => "x:" + Convert.ToHexString(bytes),
        _ => "s:" + EncodeString((string)value),
    };

    /// <summary>
    /// Decodes an element. Returns null unless the text is exactly what <see cref="Encode"/> returns for some value.
    /// </summary>
    public static object? Decode(string encoded)
    {
        if (encoded is not [var tag, ':', .. var text]) return null;
        object? value = tag switch
        {
            'b' => text == "true",
            'd' => DateOnly.TryParseExact(text, DateFormat, Invariant, DateTimeStyles.None, out var date) ? date : null,
            'f' => DecodeDouble(text),
            'g' => Guid.TryParseExact(text, "D", out var guid) ? guid : null,
            'i' => DecodeInteger(text, long.MinValue, ulong.MaxValue),
            'n' => DecodeDecimal(text),
            's' => Uri.UnescapeDataString(text),
            't' => DateTimeOffset.TryParseExact(text, TimeFormat, Invariant, DateTimeStyles.AssumeUniversal,
                out var time) ? time : null,
            'x' => text.Length % 2 == 0 && text.All(char.IsAsciiHexDigit) ? Convert.FromHexString(text) : null,
            _ => null,
        };
        return value is not null && Encode(value) == encoded ? value : null;
    }

    private static string EncodeString(string value)
    {
        var text = new StringBuilder(value.Length);
        foreach (var character in value)
        {
            if (character > Escape) text.Append(character);
            else text.Append(Invariant, $"{Escape}{(int)character:X2}");
        }
        return text.ToString();
    }

    /// <summary>
    /// Encodes an integer as a letter followed by its digits. The letter encodes the number of digits, counting up from
    /// 'a', or down from 'Z' for negative numbers. The digits of a negative number are complemented, so that a greater
    /// magnitude sorts earlier.
    /// </summary>
    private static string EncodeInteger(Int128 value)
    {
        var digits = Int128.Abs(value).ToString(Invariant);
        return value >= 0
            ? (char)('a' + digits.Length - 1) + digits : (char)('Z' - digits.Length + 1) + Complement(digits);
    }

    private static Int128? DecodeInteger(string text, Int128 min, Int128 max)
    {
        if (text is not [var length, .. var digits]) return null;
        var isNegative = length < 'a';
        if (!Int128.TryParse(isNegative ? Complement(digits) : digits, NumberStyles.None, Invariant, out var magnitude))
            return null;
        var value = isNegative ? -magnitude : magnitude;
        return value >= min && value <= max ? value : null;
    }

    /// <summary>
    /// Encodes a decimal number as its floor, followed by the fraction that remains after subtracting the floor. That
    /// fraction is never negative, so its digits sort in the same way for positive and negative numbers.
    /// </summary>
    private static string EncodeDecimal(decimal value)
    {
        var floor = decimal.Floor(value);
        return EncodeInteger((Int128)floor) + (value == floor ? "" : (value - floor).ToString(Invariant).Trim('0'));
    }

    private static decimal? DecodeDecimal(string text)
    {
        var parts = text.Split('.', 2);
        if (DecodeInteger(parts[0], (Int128)decimal.MinValue, (Int128)decimal.MaxValue) is not { } integer) return null;
        var floor = (decimal)integer;
        if (parts is not [_, var digits]) return floor;
        return floor < decimal.MaxValue
            && decimal.TryParse("." + digits, NumberStyles.AllowDecimalPoint, Invariant, out var rest)
            ? floor + rest : null;
    }

    private static string Complement(string digits) => string.Concat(digits.Select(digit => (char)('0' + '9' - digit)));

    private static ulong SortableBits(double value)
    {
        var bits = BitConverter.DoubleToUInt64Bits(value);
        return bits >= SignBit ? ~bits : bits | SignBit;
    }

    private static double? DecodeDouble(string text)
    {
        if (!ulong.TryParse(text, NumberStyles.AllowHexSpecifier, Invariant, out var bits)) return null;
        var value = BitConverter.UInt64BitsToDouble(bits >= SignBit ? bits ^ SignBit : ~bits);
        return double.IsNaN(value) || (value == 0 && double.IsNegative(value)) ? null : value;
    }
}
