using System.Text;
using KvStore.Client.Internal;

namespace KvStore.Client;

/// <summary>
/// A key or a value, created from bytes or from text. Text is stored as UTF-8. Arrays and memory are not copied, so
/// their content must not change until the call that uses them has completed.
/// </summary>
public readonly struct KvBytes : IEquatable<KvBytes>
{
    /// <summary>Wraps bytes without copying them.</summary>
    public KvBytes(ReadOnlyMemory<byte> memory) => Memory = memory;

    /// <summary>The bytes.</summary>
    public ReadOnlyMemory<byte> Memory { get; }

    /// <summary>The bytes as a span.</summary>
    public ReadOnlySpan<byte> Span => Memory.Span;

    /// <summary>The number of bytes.</summary>
    public int Length => Memory.Length;

    /// <summary>Encodes text as UTF-8.</summary>
    /// <exception cref="ArgumentNullException"><paramref name="text"/> is null.</exception>
    /// <exception cref="KvInvalidArgumentException">The text contains an unpaired surrogate, which UTF-8 cannot
    /// encode.</exception>
    public static implicit operator KvBytes(string text)
    {
        ArgumentNullException.ThrowIfNull(text);
        return new KvBytes(Utf8Text.BytesOf(text, "key or value"));
    }

    /// <summary>Wraps an array without copying it.</summary>
    /// <exception cref="ArgumentNullException"><paramref name="bytes"/> is null.</exception>
    public static implicit operator KvBytes(byte[] bytes)
    {
        ArgumentNullException.ThrowIfNull(bytes);
        return new KvBytes(bytes);
    }

    /// <summary>Wraps bytes without copying them.</summary>
    public static implicit operator KvBytes(ReadOnlyMemory<byte> memory) => new(memory);

    /// <summary>Wraps bytes without copying them.</summary>
    public static implicit operator KvBytes(Memory<byte> memory) => new(memory);

    /// <summary>Copies the bytes, for example those of a <c>"…"u8</c> literal.</summary>
    public static implicit operator KvBytes(ReadOnlySpan<byte> bytes) => new(bytes.ToArray());

    /// <summary>Copies the bytes.</summary>
    public static implicit operator KvBytes(Span<byte> bytes) => new(bytes.ToArray());

    /// <summary>Returns whether both values contain the same bytes.</summary>
    public static bool operator ==(KvBytes left, KvBytes right) => left.Equals(right);

    /// <summary>Returns whether the values contain different bytes.</summary>
    public static bool operator !=(KvBytes left, KvBytes right) => !left.Equals(right);

    /// <summary>Returns whether both values contain the same bytes.</summary>
    public bool Equals(KvBytes other) => Memory.Span.SequenceEqual(other.Memory.Span);

    /// <inheritdoc/>
    public override bool Equals(object? obj) => obj is KvBytes other && Equals(other);

    /// <inheritdoc/>
    public override int GetHashCode()
    {
        var hash = new HashCode();
        hash.AddBytes(Memory.Span);
        return hash.ToHashCode();
    }

    /// <summary>Returns a copy of the bytes.</summary>
    public byte[] ToArray() => Memory.ToArray();

    /// <summary>Decodes the bytes as UTF-8. Invalid sequences become U+FFFD.</summary>
    public override string ToString() => Encoding.UTF8.GetString(Memory.Span);
}
