using System.Buffers.Binary;
using Google.Protobuf;
using KvStore.Node;
using KvStore.Protocol.V1;

namespace KvStore.Server.Keys;

/// <summary>
/// The position at which a scan resumes: the next key (ascending) or the exclusive upper bound (descending), and the
/// snapshot revision of that range. Clients see it as an opaque token of format byte, range, revision and key. In a
/// scan that is not in key order, the key is the last one that was returned.
/// </summary>
internal readonly record struct ScanPosition(ulong Range, ulong Revision, ReadOnlyMemory<byte> Key)
{
    private const byte Format = 1;
    private const int HeaderBytes = 17;

    /// <summary>Returns the interval that remains to be read.</summary>
    public (ReadOnlyMemory<byte> Start, ReadOnlyMemory<byte> End) RestOf(ScanRequest request) =>
        request.SortBy != SortTarget.Key ? (request.Start.Memory, request.End.Memory)
        : request.Descending ? (request.Start.Memory, Key) : (Key, request.End.Memory);

    public ByteString Encode()
    {
        var bytes = new byte[HeaderBytes + Key.Length];
        bytes[0] = Format;
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(1), Range);
        BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(9), Revision);
        Key.Span.CopyTo(bytes.AsSpan(HeaderBytes));
        return UnsafeByteOperations.UnsafeWrap(bytes);
    }

    /// <exception cref="NodeException">The resume token is malformed.</exception>
    public static ScanPosition Of(ScanRequest request)
    {
        if (request.Resume.IsEmpty)
            return new ScanPosition(0, 0, request.Descending ? request.End.Memory : request.Start.Memory);
        var bytes = request.Resume.Memory;
        if (bytes.Length < HeaderBytes || bytes.Span[0] != Format)
            throw NodeException.Invalid("resume: the token was not returned by a scan");
        return new ScanPosition(BinaryPrimitives.ReadUInt64LittleEndian(bytes.Span[1..]),
            BinaryPrimitives.ReadUInt64LittleEndian(bytes.Span[9..]), bytes[HeaderBytes..]);
    }
}
