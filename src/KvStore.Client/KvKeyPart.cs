using System.Globalization;
using KvStore.Client.Internal.Keys;

namespace KvStore.Client;

/// <summary>
/// An element of a <see cref="KvKey"/>. Values convert to it implicitly. Each <c>As…</c> method throws
/// <see cref="InvalidOperationException"/> if the element has another type. The default value is the empty string.
/// </summary>
public readonly struct KvKeyPart : IEquatable<KvKeyPart>
{
    private readonly object? _value;

    private KvKeyPart(object value) => _value = value;

    /// <summary>The type of the element.</summary>
    public KvKeyPartKind Kind => Value switch
    {
        bool => KvKeyPartKind.Boolean,
        double => KvKeyPartKind.Double,
        Guid => KvKeyPartKind.Guid,
        Int128 => KvKeyPartKind.Integer,
        DateTimeOffset => KvKeyPartKind.Time,
        byte[] => KvKeyPartKind.Bytes,
        DateOnly => KvKeyPartKind.Date,
        decimal => KvKeyPartKind.Decimal,
        _ => KvKeyPartKind.String,
    };

    internal string Encoded => TupleEncoding.Encode(Value);

    private object Value => _value ?? "";

    /// <summary>Converts a string.</summary>
    /// <exception cref="ArgumentNullException"><paramref name="value"/> is null.</exception>
    public static implicit operator KvKeyPart(string value) =>
        new(value ?? throw new ArgumentNullException(nameof(value)));

    /// <summary>Converts a character to a string.</summary>
    public static implicit operator KvKeyPart(char value) => new(value.ToString());

    /// <summary>Converts an integer.</summary>
    public static implicit operator KvKeyPart(byte value) => new((Int128)value);

    /// <summary>Converts an integer.</summary>
    public static implicit operator KvKeyPart(ushort value) => new((Int128)value);

    /// <summary>Converts an integer.</summary>
    public static implicit operator KvKeyPart(int value) => new((Int128)value);

    /// <summary>Converts an integer.</summary>
    public static implicit operator KvKeyPart(uint value) => new((Int128)value);

    /// <summary>Converts an integer.</summary>
    public static implicit operator KvKeyPart(long value) => new((Int128)value);

    /// <summary>Converts an integer.</summary>
    public static implicit operator KvKeyPart(ulong value) => new((Int128)value);

    /// <summary>
    /// Converts a member of an enum to its integer value. Renaming the member keeps its keys, but renumbering it does
    /// not.
    /// </summary>
    /// <exception cref="ArgumentNullException"><paramref name="value"/> is null.</exception>
    public static implicit operator KvKeyPart(Enum value) =>
        new((Int128)Convert.ToDecimal(value ?? throw new ArgumentNullException(nameof(value)),
            CultureInfo.InvariantCulture));

    /// <summary>Converts a decimal number. Trailing zeros are not stored, so 1.5 and 1.50 give the same key.</summary>
    public static implicit operator KvKeyPart(decimal value) => new(value);

    /// <summary>Converts a floating-point number. Negative zero becomes zero.</summary>
    /// <exception cref="KvInvalidArgumentException">The value is NaN.</exception>
    public static implicit operator KvKeyPart(double value) => double.IsNaN(value)
        ? throw new KvInvalidArgumentException("NaN cannot be part of a key, because it has no order.")
        : new(value == 0 ? 0d : value);

    /// <summary>Converts a Boolean.</summary>
    public static implicit operator KvKeyPart(bool value) => new(value);

    /// <summary>Converts a GUID.</summary>
    public static implicit operator KvKeyPart(Guid value) => new(value);

    /// <summary>Converts a point in time to UTC.</summary>
    public static implicit operator KvKeyPart(DateTimeOffset value) => new(value.ToUniversalTime());

    /// <summary>
    /// Converts a point in time to the same element as the equal <see cref="DateTimeOffset"/>. A value of the kind
    /// <see cref="DateTimeKind.Unspecified"/> is treated as UTC, so that its key does not depend on the time zone.
    /// </summary>
    public static implicit operator KvKeyPart(DateTime value) => new(new DateTimeOffset(
        value.Kind == DateTimeKind.Local ? value.ToUniversalTime() : value, TimeSpan.Zero));

    /// <summary>Converts a calendar date.</summary>
    public static implicit operator KvKeyPart(DateOnly value) => new(value);

    /// <summary>Converts a time of day to an integer, its <see cref="TimeOnly.Ticks"/>.</summary>
    public static implicit operator KvKeyPart(TimeOnly value) => value.Ticks;

    /// <summary>Converts a duration to an integer, its <see cref="TimeSpan.Ticks"/>.</summary>
    public static implicit operator KvKeyPart(TimeSpan value) => value.Ticks;

    /// <summary>Copies a byte array.</summary>
    /// <exception cref="ArgumentNullException"><paramref name="value"/> is null.</exception>
    public static implicit operator KvKeyPart(byte[] value) =>
        new((value ?? throw new ArgumentNullException(nameof(value))).Clone());

    /// <summary>Returns whether both elements have the same type and value.</summary>
    public static bool operator ==(KvKeyPart left, KvKeyPart right) => left.Equals(right);

    /// <summary>Returns whether the elements differ in type or value.</summary>
    public static bool operator !=(KvKeyPart left, KvKeyPart right) => !left.Equals(right);

    /// <summary>Returns the string.</summary>
    public string AsString() => As<string>(KvKeyPartKind.String);

    /// <summary>Returns the integer.</summary>
    /// <exception cref="OverflowException">The integer does not fit.</exception>
    public int AsInt32() => checked((int)As<Int128>(KvKeyPartKind.Integer));

    /// <inheritdoc cref="AsInt32"/>
    public long AsInt64() => checked((long)As<Int128>(KvKeyPartKind.Integer));

    /// <inheritdoc cref="AsInt32"/>
    public ulong AsUInt64() => checked((ulong)As<Int128>(KvKeyPartKind.Integer));

    /// <summary>Returns the integer as a value of an enum.</summary>
    /// <exception cref="OverflowException">The integer does not fit the enum's underlying type.</exception>
    public TEnum AsEnum<TEnum>() where TEnum : struct, Enum => (TEnum)Enum.ToObject(typeof(TEnum), Convert.ChangeType(
        (decimal)As<Int128>(KvKeyPartKind.Integer), default(TEnum).GetTypeCode(), CultureInfo.InvariantCulture));

    /// <summary>Returns the decimal number.</summary>
    public decimal AsDecimal() => As<decimal>(KvKeyPartKind.Decimal);

    /// <summary>Returns the floating-point number.</summary>
    public double AsDouble() => As<double>(KvKeyPartKind.Double);

    /// <summary>Returns the Boolean.</summary>
    public bool AsBoolean() => As<bool>(KvKeyPartKind.Boolean);

    /// <summary>Returns the GUID.</summary>
    public Guid AsGuid() => As<Guid>(KvKeyPartKind.Guid);

    /// <summary>Returns the point in time, in UTC.</summary>
    public DateTimeOffset AsTime() => As<DateTimeOffset>(KvKeyPartKind.Time);

    /// <summary>Returns the calendar date.</summary>
    public DateOnly AsDate() => As<DateOnly>(KvKeyPartKind.Date);

    /// <summary>Returns a copy of the byte array.</summary>
    public byte[] AsBytes() => [.. As<byte[]>(KvKeyPartKind.Bytes)];

    /// <summary>Returns whether both elements have the same type and value.</summary>
    public bool Equals(KvKeyPart other) => Encoded == other.Encoded;

    /// <inheritdoc/>
    public override bool Equals(object? obj) => obj is KvKeyPart other && Equals(other);

    /// <inheritdoc/>
    public override int GetHashCode() => Encoded.GetHashCode(StringComparison.Ordinal);

    /// <summary>Returns the value as text for display.</summary>
    public override string ToString() => Value is byte[] or DateTimeOffset or DateOnly
        ? Encoded[TupleEncoding.TagLength..] : FormattableString.Invariant($"{Value}");

    internal static KvKeyPart? Decode(string encoded) =>
        TupleEncoding.Decode(encoded) is { } value ? new KvKeyPart(value) : (KvKeyPart?)null;

    private T As<T>(KvKeyPartKind expected) => Value is T value
        ? value : throw new InvalidOperationException($"The key element '{this}' has the type {Kind}, not {expected}.");
}
