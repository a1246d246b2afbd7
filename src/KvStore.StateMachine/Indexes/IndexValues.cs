using System.Buffers;
using System.Buffers.Binary;
using System.Globalization;
using System.Text;
using System.Text.Unicode;
using KvStore.Shared.Updates.Json;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.StateMachine.Indexes;

/// <summary>
/// Encodes the values of fields so that their byte order is the order of the values, and no encoded value is a prefix
/// of another (docs/internals/formats/indexes.md). Entries store these bytes, so the encoding must never change.
/// </summary>
internal static class IndexValues
{
    private const byte Text = (byte)'s', Integer = (byte)'i', Number = (byte)'f', Boolean = (byte)'b',
        Time = (byte)'t', Uuid = (byte)'g', Tenant = (byte)'k';

    private const ulong SignBit = 1UL << 63;
    private const int UuidBytes = 16;
    private const string Ellipsis = "…";

    /// <summary>Encodes one value, or one element of an array. Returns null if it lacks the field's type.</summary>
    public static byte[]? Encode(IndexField field, ReadOnlySpan<byte> json) =>
        IndexSchema.Parse(json) is { } parsed ? EncodeParsed(field, parsed.BytesOf(parsed.Root)) : null;

    /// <summary>Like <see cref="Encode"/>, for a value that is known to be JSON and has no surrounding space.</summary>
    public static byte[]? EncodeParsed(IndexField field, ReadOnlySpan<byte> json) => (field.Type, (char)json[0]) switch
    {
        (IndexFieldType.Text, '"') => EncodeText(field, JsonStrings.Decode(json), terminator: [0]),
        (IndexFieldType.Integer, '-' or (>= '0' and <= '9')) => EncodeInteger(json),
        (IndexFieldType.Number, '-' or (>= '0' and <= '9')) => EncodeNumber(json),
        (IndexFieldType.Boolean, 't') => [Boolean, 1],
        (IndexFieldType.Boolean, 'f') => [Boolean, 0],
        (IndexFieldType.Time, '"') => Instant.Parse(JsonStrings.Decode(json)) is { } time ? EncodeTime(time) : null,
        (IndexFieldType.Uuid, '"') => EncodeUuid(JsonStrings.Decode(json)),
        (IndexFieldType.Tenant, '"') => EncodeTenantText(field, JsonStrings.Decode(json) + '/', isWhole: true),
        _ => null,
    };

    /// <summary>Encodes a tenant with its last slash, or the start of one.</summary>
    public static byte[] EncodeTenant(IndexField field, ReadOnlySpan<byte> tenant) =>
        [Tenant, (byte)field.Segments, .. tenant];

    /// <summary>Returns the bytes with which all tenants begin that start with a prefix, or null if none can.</summary>
    public static byte[]? EncodeTenantPrefix(IndexField field, string prefix) =>
        EncodeTenantText(field, prefix, isWhole: false);

    /// <summary>Cuts off the bytes of a bound that cannot decide a comparison with any entry.</summary>
    public static ReadOnlyMemory<byte> Shorten(ReadOnlyMemory<byte> bound) =>
        bound[..Math.Min(bound.Length, IndexLimits.EntryBytesMax + 1)];

    /// <summary>Returns the bytes with which all encoded texts begin that start with a prefix.</summary>
    /// <exception cref="ArgumentException">The prefix has an unpaired surrogate.</exception>
    public static byte[] EncodeTextPrefix(IndexField field, string prefix) => EncodeText(field, prefix, terminator: [])
        ?? throw new ArgumentException("The prefix has an unpaired surrogate.", nameof(prefix));

    /// <summary>Returns the end of a message about a value that does not have the type of this name.</summary>
    public static string ExampleOf(string type) => type.TrimEnd('[', ']') switch
    {
        "integer" => ", such as 42, without quotes or an exponent",
        "number" => ", such as 19.90, without quotes",
        "time" => ", such as \"2026-03-01T09:30:00+01:00\", with seconds and with Z or a colon in the offset",
        "uuid" => ", such as \"0a1b2c3d-0000-4000-8000-0000000000ff\"",
        _ => "",
    };

    /// <summary>
    /// Decodes the first values of an entry's key as a JSON array, for messages. If the key is truncated or malformed,
    /// the last element is a text that ends with an ellipsis.
    /// </summary>
    public static string Describe(ReadOnlySpan<byte> entryKey, int valuesMax = IndexLimits.FieldsMax)
    {
        var values = new List<string>();
        while (!entryKey.IsEmpty && values.Count < valuesMax)
        {
            var (text, length) = DescribeValue(entryKey[0], entryKey[1..]) ?? ($"\"{Ellipsis}\"", entryKey.Length - 1);
            values.Add(text);
            entryKey = entryKey[(1 + length)..];
        }
        return $"[{string.Join(',', values)}]";
    }

    /// <summary>Adds 1 to each byte of UTF-8, which never contains FF, so that 0 can end the text.</summary>
    private static byte[]? EncodeText(IndexField field, ReadOnlySpan<char> text, ReadOnlySpan<byte> terminator)
    {
        if (field.Fold)
        {
            if (CaseFolding.Of(text) is not { } folded) return null;
            text = folded;
        }
        // A UTF-16 code unit takes at most 3 bytes, also in lower case.
        var bytes = new byte[3 * text.Length];
        var (length, lowers) = (0, field is { Lowercase: true, Fold: false });
        while (!text.IsEmpty)
        {
            if (Rune.DecodeFromUtf16(text, out var rune, out var units) != OperationStatus.Done) return null;
            length += (lowers ? LowerCase.Of(rune) : rune).EncodeToUtf8(bytes.AsSpan(length));
            text = text[units..];
        }
        for (var i = 0; i < length; i++) bytes[i]++;
        return [Text, .. bytes.AsSpan(0, length), .. terminator];
    }

    private static byte[]? EncodeTenantText(IndexField field, string text, bool isWhole)
    {
        var bytes = new byte[3 * text.Length];
        if (Utf8.FromUtf16(text, bytes, out _, out var length, replaceInvalidSequences: false) != OperationStatus.Done)
            return null;
        var end = TenantKeys.LengthOf(bytes.AsSpan(0, length), field.Segments);
        return end == length || (end == 0 && !isWhole) ? EncodeTenant(field, bytes.AsSpan(0, length)) : null;
    }

    /// <summary>Accepts a fraction of zeros too, because some serializers write 42 as 42.0.</summary>
    private static byte[]? EncodeInteger(ReadOnlySpan<byte> json)
    {
        if (json.IndexOf((byte)'.') is >= 0 and var point && !json[(point + 1)..].ContainsAnyExcept((byte)'0'))
            json = json[..point];
        return long.TryParse(json, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var integer)
            ? EncodeBits(Integer, (ulong)integer ^ SignBit) : null;
    }

    private static byte[]? EncodeNumber(ReadOnlySpan<byte> json)
    {
        var number = double.Parse(json, NumberStyles.Float, CultureInfo.InvariantCulture);
        var bits = number == 0 ? 0 : BitConverter.DoubleToUInt64Bits(number);
        return double.IsFinite(number) ? EncodeBits(Number, number < 0 ? ~bits : bits ^ SignBit) : null;
    }

    private static byte[] EncodeTime(Instant time)
    {
        byte[] encoded = [.. EncodeBits(Time, (ulong)time.UnixSeconds ^ SignBit), 0, 0, 0, 0];
        BinaryPrimitives.WriteInt32BigEndian(encoded.AsSpan(^sizeof(int)), time.Nanoseconds);
        return encoded;
    }

    private static byte[]? EncodeUuid(string text) =>
        text.Length == 2 * UuidBytes + 4 && (text[8], text[13], text[18], text[23]) is ('-', '-', '-', '-')
        && text.Count(char.IsAsciiHexDigit) == 2 * UuidBytes
            ? [Uuid, .. Convert.FromHexString(text.Replace("-", "", StringComparison.Ordinal))] : null;

    private static byte[] EncodeBits(byte type, ulong bits)
    {
        var encoded = new byte[1 + sizeof(ulong)];
        encoded[0] = type;
        BinaryPrimitives.WriteUInt64BigEndian(encoded.AsSpan(1), bits);
        return encoded;
    }

    /// <summary>Returns null if the bytes are not a value of the type.</summary>
    private static (string Json, int Length)? DescribeValue(byte type, ReadOnlySpan<byte> bytes)
    {
        if (type == Text)
        {
            var end = bytes.IndexOf((byte)0);
            var utf8 = Array.ConvertAll((end < 0 ? bytes : bytes[..end]).ToArray(), each => (byte)(each - 1));
            var text = Encoding.UTF8.GetString(utf8) + (end < 0 ? Ellipsis : "");
            return (Encoding.UTF8.GetString(JsonStrings.Encode(text)), end < 0 ? bytes.Length : end + 1);
        }
        if (type == Tenant && !bytes.IsEmpty)
            return TenantKeys.LengthOf(bytes[1..], bytes[0]) is > 0 and var length
                ? (Encoding.UTF8.GetString(JsonStrings.Encode(Encoding.UTF8.GetString(bytes[1..length]))), 1 + length)
                : null;
        if (type == Boolean && !bytes.IsEmpty) return (bytes[0] == 0 ? "false" : "true", 1);
        if (type == Uuid && bytes.Length >= UuidBytes)
            return ($"\"{new Guid(bytes[..UuidBytes], bigEndian: true)}\"", UuidBytes);
        if (!BinaryPrimitives.TryReadUInt64BigEndian(bytes, out var bits)) return null;

        var signed = (long)(bits ^ SignBit);
        var number = BitConverter.Int64BitsToDouble(signed < 0 ? signed ^ long.MaxValue : signed);
        return type switch
        {
            Integer => (signed.ToString(CultureInfo.InvariantCulture), sizeof(long)),
            Number when double.IsFinite(number) => (number.ToString("R", CultureInfo.InvariantCulture), sizeof(long)),
            Time when Instant.IsInRange(signed)
                && BinaryPrimitives.TryReadInt32BigEndian(bytes[sizeof(long)..], out var nanoseconds) =>
                ($"\"{new Instant(signed, nanoseconds)}\"", sizeof(long) + sizeof(int)),
            _ => null,
        };
    }
}
