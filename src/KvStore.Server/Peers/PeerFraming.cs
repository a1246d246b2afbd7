using System.Buffers.Binary;
using Google.Protobuf;
using KvStore.Node.Transport;
using KvStore.Storage;

namespace KvStore.Server.Peers;

/// <summary>
/// The wire format of a peer frame: the body's length (u32), the body's CRC32C (u32) and the protobuf body. Integers
/// are little-endian (docs/internals/formats/peer.md).
/// </summary>
internal static class PeerFraming
{
    public const int HeaderBytes = 8;
    /// <summary>The maximum size of a body. Receiving a larger one closes the connection.</summary>
    public const int BodyBytesMax = ITransport.FrameBytesMax;
    /// <summary>
    /// The maximum size of a body after decompression. The receiver holds such a frame in one more buffer than a plain
    /// frame, so the limit is lower.
    /// </summary>
    public const int DecompressedBytesMax = BodyBytesMax / 2;
    public const uint FormatVersion = 1;

    /// <summary>The bit of the length field that marks a compressed body.</summary>
    private const int CompressedFlag = 1 << 31;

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

    /// <summary>
    /// Writes the header before a compressed body. Its checksum is inverted, so that a flipped flag is detected too.
    /// </summary>
    public static void WriteCompressedHeader(Span<byte> frame)
    {
        BinaryPrimitives.WriteInt32LittleEndian(frame, (frame.Length - HeaderBytes) | CompressedFlag);
        BinaryPrimitives.WriteUInt32LittleEndian(frame[4..], ~Crc32C.Of(frame[HeaderBytes..]));
    }

    public static bool IsCompressed(ReadOnlySpan<byte> header) =>
        (BinaryPrimitives.ReadInt32LittleEndian(header) & CompressedFlag) != 0;

    /// <summary>Returns the body's length, or -1 if the header is incomplete.</summary>
    /// <exception cref="InvalidDataException">The length exceeds the limit.</exception>
    public static int BodyLength(ReadOnlySpan<byte> received)
    {
        if (received.Length < HeaderBytes) return -1;
        var length = BinaryPrimitives.ReadInt32LittleEndian(received) & ~CompressedFlag;
        return length <= BodyBytesMax
            ? length : throw new InvalidDataException(
                $"received a peer frame of {length} bytes; the limit is {BodyBytesMax}");
    }

    /// <exception cref="InvalidDataException">The checksum is wrong.</exception>
    public static void Verify(ReadOnlySpan<byte> header, ReadOnlySpan<byte> body)
    {
        var checksum = BinaryPrimitives.ReadUInt32LittleEndian(header[4..]);
        if ((IsCompressed(header) ? ~checksum : checksum) != Crc32C.Of(body))
            throw new InvalidDataException("received a peer frame with a wrong checksum");
    }
}
