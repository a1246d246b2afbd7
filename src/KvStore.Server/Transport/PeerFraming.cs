using System.Buffers.Binary;
using Google.Protobuf;
using KvStore.Node.Transport;
using KvStore.Storage;

namespace KvStore.Server.Transport;

/// <summary>
/// The wire format of a peer frame: the body's length (u32), the body's CRC32C (u32) and the protobuf body. Integers
/// are little-endian (docs/internals/formats/peer.md).
/// </summary>
internal static class PeerFraming
{
    public const int HeaderBytes = 8;
    /// <summary>The maximum size of a body. Receiving a larger one closes the connection.</summary>
    public const int BodyBytesMax = ITransport.FrameBytesMax;
    public const uint FormatVersion = 1;

    /// <summary>Encodes a frame into a pooled buffer, which the caller must return to the pool.</summary>
    /// <exception cref="InvalidOperationException">The frame exceeds the limit.</exception>
    public static ArraySegment<byte> Encode(IMessage message)
    {
        var size = message.CalculateSize();
        if (size > BodyBytesMax)
            throw new InvalidOperationException($"A peer frame of {size} bytes is over the limit of {BodyBytesMax}.");
        var buffer = BufferPool.Rent(HeaderBytes + size);
        message.WriteTo(buffer.AsSpan(HeaderBytes, size));
        BinaryPrimitives.WriteInt32LittleEndian(buffer, size);
        BinaryPrimitives.WriteUInt32LittleEndian(buffer.AsSpan(4), Crc32C.Of(buffer.AsSpan(HeaderBytes, size)));
        return new ArraySegment<byte>(buffer, 0, HeaderBytes + size);
    }

    /// <summary>Returns the body's length, or -1 if the header is incomplete.</summary>
    /// <exception cref="InvalidDataException">The length exceeds the limit.</exception>
    public static int BodyLength(ReadOnlySpan<byte> received)
    {
        if (received.Length < HeaderBytes) return -1;
        var length = BinaryPrimitives.ReadInt32LittleEndian(received);
        return length is >= 0 and <= BodyBytesMax
            ? length : throw new InvalidDataException(
                $"received a peer frame of {(uint)length} bytes; the limit is {BodyBytesMax}");
    }

    /// <exception cref="InvalidDataException">The checksum is wrong.</exception>
    public static void Verify(ReadOnlySpan<byte> header, ReadOnlySpan<byte> body)
    {
        if (BinaryPrimitives.ReadUInt32LittleEndian(header[4..]) != Crc32C.Of(body))
            throw new InvalidDataException("received a peer frame with a wrong checksum");
    }
}
