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
        _ => KvKeyPartKind.String,
    };

    internal string Encoded => TupleEncoding.Encode(Value);

    private object Value => _value ?? "";

    /// <summary>Converts a string.</summary>
    /// <exception cref="ArgumentNullException"><paramref name="value"/> is null.</exception>
    public static implicit operator KvKeyPart(string value) =>
        new(value ?? throw new ArgumentNullException(nameof(value)));

    /// <summary>Converts an integer.</summary>
    public static implicit operator KvKeyPart(int value) => new((Int128)value);

    /// <summary>Converts an integer.</summary>
    public static implicit operator KvKeyPart(uint value) => new((Int128)value);

    /// <summary>Converts an integer.</summary>
    public static implicit operator KvKeyPart(long value) => new((Int128)value);

    /// <summary>Converts an integer.</summary>
    public static implicit operator KvKeyPart(ulong value) => new((Int128)value);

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

    /// <summary>Returns the floating-point number.</summary>
    public double AsDouble() => As<double>(KvKeyPartKind.Double);

    /// <summary>Returns the Boolean.</summary>
    public bool AsBoolean() => As<bool>(KvKeyPartKind.Boolean);

    /// <summary>Returns the GUID.</summary>
    public Guid AsGuid() => As<Guid>(KvKeyPartKind.Guid);

    /// <summary>Returns the point in time, in UTC.</summary>
    public DateTimeOffset AsTime() => As<DateTimeOffset>(KvKeyPartKind.Time);

    /// <summary>Returns a copy of the byte array.</summary>
    public byte[] AsBytes() => [.. As<byte[]>(KvKeyPartKind.Bytes)];

    /// <summary>Returns whether both elements have the same type and value.</summary>
    public bool Equals(KvKeyPart other) => Encoded == other.Encoded;

    /// <inheritdoc/>
    public override bool Equals(object? obj) => obj is KvKeyPart other && Equals(other);

    /// <inheritdoc/>
    public override int GetHashCode() => Encoded.GetHashCode(StringComparison.Ordinal);

    /// <summary>Returns the value as text for display.</summary>
    public override string ToString() => Value is byte[] or DateTimeOffset
        ? Encoded[TupleEncoding.TagLength..] : FormattableString.Invariant($"{Value}");

    internal static KvKeyPart? Decode(string encoded) =>
        TupleEncoding.Decode(encoded) is { } value ? new KvKeyPart(value) : (KvKeyPart?)null;

    private T As<T>(KvKeyPartKind expected) => Value is T value
        ? value : throw new InvalidOperationException($"The key element '{this}' has the type {Kind}, not {expected}.");
}
