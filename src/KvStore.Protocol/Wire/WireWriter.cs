namespace KvStore.Protocol.Wire;

/// <summary>Writes the protobuf wire format into a buffer that is large enough. Field numbers are at most 15.</summary>
internal ref struct WireWriter(Span<byte> buffer)
{
    private const int VarintType = 0;
    private const int DelimitedType = 2;
    private readonly Span<byte> _buffer = buffer;
    private int _length;

    public readonly int Length => _length;

    /// <summary>Writes a varint field, unless its value is the protobuf default of 0.</summary>
    public void Field(int number, ulong value)
    {
        if (value != 0) FieldEvenIfZero(number, value);
    }

    public void FieldEvenIfZero(int number, ulong value)
    {
        _buffer[_length++] = (byte)((number << 3) | VarintType);
        Varint(value);
    }

    public void BytesUnlessEmpty(int number, ReadOnlySpan<byte> bytes)
    {
        if (!bytes.IsEmpty) Bytes(number, bytes);
    }

    public void Bytes(int number, ReadOnlySpan<byte> bytes)
    {
        Begin(number, bytes.Length);
        bytes.CopyTo(_buffer[_length..]);
        _length += bytes.Length;
    }

    /// <summary>Copies bytes that are already serialized.</summary>
    public void Raw(ReadOnlySpan<byte> bytes)
    {
        bytes.CopyTo(_buffer[_length..]);
        _length += bytes.Length;
    }

    /// <summary>
    /// Writes the tag and the length of a length-delimited field. The caller writes the content next.
    /// </summary>
    public void Begin(int number, int length)
    {
        _buffer[_length++] = (byte)((number << 3) | DelimitedType);
        Varint((ulong)length);
    }

    public void Varint(ulong value)
    {
        while (value >= 0x80)
        {
            _buffer[_length++] = (byte)(value | 0x80);
            value >>= 7;
        }
        _buffer[_length++] = (byte)value;
    }
}
