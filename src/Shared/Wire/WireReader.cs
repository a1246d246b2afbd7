using System.Runtime.CompilerServices;

namespace KvStore.Shared.Wire;

/// <summary>
/// Reads the protobuf wire format from a span without allocating. It never throws: invalid input sets
/// <see cref="Malformed"/> and skips to the end. It accepts and rejects the same bytes as the generated parser, which a
/// test verifies, except that callers must check that strings are valid UTF-8. The SDK compiles this file too, so it
/// must not depend on other types of the state machine.
/// </summary>
internal ref struct WireReader(ReadOnlySpan<byte> bytes)
{
    public const uint Varint = 0;
    public const uint Fixed64 = 1;
    public const uint LengthDelimited = 2;
    private const uint StartGroup = 3;
    private const uint EndGroup = 4;
    public const uint Fixed32 = 5;

    /// <summary>The nesting depth at which protobuf's own parser fails.</summary>
    private const int GroupDepthMax = 100;
    private const int VarintBytesMax = 10;

    private readonly ReadOnlySpan<byte> _bytes = bytes;
    private int _position;

    public bool Malformed { get; private set; }

    /// <summary>The number of bytes read. After malformed input, this is the length of the input.</summary>
    public readonly int Position => _position;

    /// <summary>Reads the next tag. Returns false at the end of the input, and after malformed input.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryReadTag(out uint tag)
    {
        var at = _position;
        if ((uint)at < (uint)_bytes.Length && _bytes[at] is >= 1 << 3 and < 0x80 and var first)
        {
            tag = first;
            _position = at + 1;
            return true;
        }
        return TryReadLongTag(out tag);
    }

    private bool TryReadLongTag(out uint tag)
    {
        tag = 0;
        if (_position == _bytes.Length) return false;
        tag = (uint)ReadLongVarint();
        if (!Malformed && tag >> 3 == 0) Fail();
        return !Malformed;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ulong ReadVarint()
    {
        var at = _position;
        if ((uint)at >= (uint)_bytes.Length || _bytes[at] >= 0x80) return ReadLongVarint();
        _position = at + 1;
        return _bytes[at];
    }

    private ulong ReadLongVarint()
    {
        ulong value = 0;
        for (var i = 0; i < VarintBytesMax && _position < _bytes.Length; i++)
        {
            var b = _bytes[_position++];
            value |= (ulong)(b & 0x7F) << (7 * i);
            if (b < 0x80) return value;
        }
        Fail();
        return 0;
    }

    /// <summary>Reads a sint64 value.</summary>
    public long ReadZigZag()
    {
        var value = ReadVarint();
        return (long)(value >> 1) ^ -(long)(value & 1);
    }

    public ReadOnlySpan<byte> ReadBytes()
    {
        var length = (int)(uint)ReadVarint();
        if (length < 0 || length > _bytes.Length - _position)
        {
            Fail();
            return default;
        }
        var result = _bytes.Slice(_position, length);
        _position += length;
        return result;
    }

    /// <summary>Skips the value of an unknown field.</summary>
    public void Skip(uint tag) => Skip(tag, 0);

    private void Skip(uint tag, int depth)
    {
        switch (tag & 7)
        {
            case Varint: ReadVarint(); break;
            case Fixed64: Pass(8); break;
            case LengthDelimited: ReadBytes(); break;
            case StartGroup: SkipGroup(tag, depth + 1); break;
            case Fixed32: Pass(4); break;
            default: Fail(); break;
        }
    }

    private void SkipGroup(uint start, int depth)
    {
        var end = (start & ~7u) | EndGroup;
        while (depth < GroupDepthMax && TryReadTag(out var tag))
        {
            if (tag == end) return;
            Skip(tag, depth);
        }
        Fail();
    }

    private void Pass(int count)
    {
        if (count > _bytes.Length - _position) Fail();
        else _position += count;
    }

    public void Fail()
    {
        Malformed = true;
        _position = _bytes.Length;
    }
}
