using System.Buffers;

namespace KvStore.Protocol.Wire;

/// <summary>Protobuf varints for code that does not know the size of its message in advance.</summary>
internal static class Varints
{
    private const int BytesMax = 10;

    public static void Write(ArrayBufferWriter<byte> output, ulong value)
    {
        var writer = new WireWriter(output.GetSpan(BytesMax));
        writer.Varint(value);
        output.Advance(writer.Length);
    }

    /// <summary>Consumes one varint. The bytes must be well-formed, such as the output of a serializer.</summary>
    public static ulong Read(ref ReadOnlySpan<byte> wire)
    {
        var (value, length) = (0UL, 0);
        do value |= (ulong)(wire[length] & 0x7F) << (7 * length);
        while (wire[length++] >= 0x80);
        wire = wire[length..];
        return value;
    }
}
