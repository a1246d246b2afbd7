using System.Diagnostics.CodeAnalysis;
using System.Text;
using System.Text.Unicode;
using KvStore.Client.Internal;

namespace KvStore.Client;

/// <summary>
/// A key that consists of a name and a tuple of values, such as <c>KvKey.Of("orders", "ann", 42)</c>. Keys with the
/// same name sort by their values from left to right, so 9 comes before 10 without padding. A key converts implicitly
/// to <see cref="KvBytes"/>, and <see cref="Parse"/> decodes it again. Immutable.
/// </summary>
/// <remarks>
/// <para>
/// The encoding is readable text, here <c>orders/s:ann#i:b42#</c>, and it never changes. The name and its <c>/</c> form
/// the colocation unit, so keys with the same name can be written in one transaction within one range.
/// </para>
/// <para>
/// A key is a prefix of exactly those keys that extend its tuple. <c>ScanAsync(KvKey.Of("orders", "ann"))</c> therefore
/// returns the orders of <c>ann</c>, but not those of <c>anna</c>.
/// </para>
/// </remarks>
public sealed class KvKey : IEquatable<KvKey>, IComparable<KvKey>
{
    private const char NameEnd = '/', PartEnd = '#';

    /// <summary>The name, followed by the values.</summary>
    private readonly KvKeyPart[] _parts;

    private KvKey(KvKeyPart[] parts)
    {
        _parts = parts;
        var text = new StringBuilder(Name).Append(NameEnd);
        foreach (var part in parts.AsSpan(1)) text.Append(part.Encoded).Append(PartEnd);
        Bytes = Utf8Text.BytesOf(text.ToString(), "key");
    }

    /// <summary>The name, which is the element at index 0.</summary>
    public string Name => _parts[0].AsString();

    /// <summary>The number of elements, including the name.</summary>
    public int Count => _parts.Length;

    /// <summary>The encoded key.</summary>
    public KvBytes Bytes { get; }

    /// <summary>The interval that contains this key and all keys that extend its tuple.</summary>
    public KvRange Range => KvRange.Prefix(Bytes);

    /// <summary>Returns an element. The indexes are those of the arguments of <see cref="Of"/>.</summary>
    /// <exception cref="ArgumentOutOfRangeException">The key has no element at that index.</exception>
    public KvKeyPart this[int index] => index >= 0 && index < Count
        ? _parts[index]
        : throw new ArgumentOutOfRangeException(nameof(index), index, $"The key '{this}' has {Count} elements.");

    /// <summary>Returns the encoded key.</summary>
    /// <exception cref="ArgumentNullException"><paramref name="key"/> is null.</exception>
    public static implicit operator KvBytes(KvKey key)
    {
        ArgumentNullException.ThrowIfNull(key);
        return key.Bytes;
    }

    /// <summary>Returns whether both keys have the same elements.</summary>
    public static bool operator ==(KvKey? left, KvKey? right) => Equals(left, right);

    /// <summary>Returns whether the keys have different elements.</summary>
    public static bool operator !=(KvKey? left, KvKey? right) => !Equals(left, right);

    /// <summary>Creates a key.</summary>
    /// <param name="name">The name of the collection, which must not be empty or contain <c>/</c>.</param>
    /// <param name="values">Strings, numbers, enums, Booleans, GUIDs, dates, times and byte arrays.</param>
    /// <exception cref="KvInvalidArgumentException">The name is invalid, or a string contains an unpaired
    /// surrogate.</exception>
    public static KvKey Of(string name, params KvKeyPart[] values)
    {
        ArgumentNullException.ThrowIfNull(name);
        ArgumentNullException.ThrowIfNull(values);
        if (name.Length == 0 || name.Contains(NameEnd, StringComparison.Ordinal))
            throw new KvInvalidArgumentException(
                $"The name of a tuple key must not be empty or contain '/', but it is '{name}'. To put keys under a "
                + "common prefix, use WithPrefix.");
        return new KvKey([name, .. values]);
    }

    /// <summary>Decodes a key, such as <see cref="KvEntry.Key"/> in the result of a scan.</summary>
    /// <exception cref="KvInvalidArgumentException">The bytes are not the encoding of a tuple key.</exception>
    public static KvKey Parse(KvBytes bytes) => TryParse(bytes, out var key)
        ? key : throw new KvInvalidArgumentException($"The key '{bytes}' is not a tuple key made by KvKey.Of.");

    /// <summary>Decodes a key, or returns false if the bytes are not the encoding of a tuple key.</summary>
    public static bool TryParse(KvBytes bytes, [NotNullWhen(true)] out KvKey? key)
    {
        key = null;
        if (!Utf8.IsValid(bytes.Span) || bytes.ToString().Split(NameEnd, 2) is not [{ Length: > 0 } name, var values]
            || values.Split(PartEnd) is not [.. var encodedParts, ""])
            return false;
        List<KvKeyPart> parts = [name];
        foreach (var encoded in encodedParts)
        {
            if (KvKeyPart.Decode(encoded) is not { } part) return false;
            parts.Add(part);
        }
        key = new KvKey([.. parts]);
        return true;
    }

    /// <summary>Returns a key with further values at the end.</summary>
    public KvKey Append(params KvKeyPart[] values)
    {
        ArgumentNullException.ThrowIfNull(values);
        return new KvKey([.. _parts, .. values]);
    }

    /// <summary>Compares two keys in the order in which a scan returns them.</summary>
    public int CompareTo(KvKey? other) => other is null ? 1 : Bytes.Span.SequenceCompareTo(other.Bytes.Span);

    /// <summary>Returns whether both keys have the same elements.</summary>
    public bool Equals(KvKey? other) => other is not null && Bytes == other.Bytes;

    /// <inheritdoc/>
    public override bool Equals(object? obj) => Equals(obj as KvKey);

    /// <inheritdoc/>
    public override int GetHashCode() => Bytes.GetHashCode();

    /// <summary>Returns the encoded key as <c>kvctl</c> prints and accepts it.</summary>
    public override string ToString() => Bytes.ToString();
}
