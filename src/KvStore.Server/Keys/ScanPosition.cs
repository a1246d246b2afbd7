using System.Buffers.Binary;
using Google.Protobuf;
using KvStore.Node;
using KvStore.Protocol.V1;

namespace KvStore.Server.Keys;

/// <summary>
/// The position at which a scan resumes: the next key (ascending) or the exclusive upper bound (descending), and either
/// the revision of one range or the snapshot of the whole scan. In a scan that is not in key order, the key is the last
/// one that was returned. Clients see an opaque token of the format byte, the range and revision (format 1) or the
/// snapshot's length and content (format 2), and the key.
/// </summary>
internal readonly record struct ScanPosition(ulong Range, ulong Revision, ReadOnlyMemory<byte> Key)
{
    private const byte RangeFormat = 1, SnapshotFormat = 2;
    private const int RangeHeaderBytes = 17, SnapshotHeaderBytes = 5;

    /// <summary>The <see cref="SnapshotToken"/> of the whole scan, or empty. It replaces range and revision.</summary>
    public ReadOnlyMemory<byte> Snapshot { get; init; }

    /// <summary>Returns the interval that remains to be read.</summary>
    public (ReadOnlyMemory<byte> Start, ReadOnlyMemory<byte> End) RestOf(ScanRequest request) =>
        request.SortBy != SortTarget.Key ? (request.Start.Memory, request.End.Memory)
        : request.Descending ? (request.Start.Memory, Key) : (Key, request.End.Memory);

    public ByteString Encode()
    {
        var keyOffset = Snapshot.IsEmpty ? RangeHeaderBytes : SnapshotHeaderBytes + Snapshot.Length;
        var bytes = new byte[keyOffset + Key.Length];
        if (Snapshot.IsEmpty)
        {
            bytes[0] = RangeFormat;
            BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(1), Range);
            BinaryPrimitives.WriteUInt64LittleEndian(bytes.AsSpan(9), Revision);
        }
        else
        {
            bytes[0] = SnapshotFormat;
            BinaryPrimitives.WriteInt32LittleEndian(bytes.AsSpan(1), Snapshot.Length);
            Snapshot.Span.CopyTo(bytes.AsSpan(SnapshotHeaderBytes));
        }

        Key.Span.CopyTo(bytes.AsSpan(keyOffset));
        return UnsafeByteOperations.UnsafeWrap(bytes);
    }

    /// <exception cref="NodeException">The resume token is malformed.</exception>
    public static ScanPosition Of(ScanRequest request)
    {
        if (request.Resume.IsEmpty)
            return new ScanPosition(0, 0, request.Descending ? request.End.Memory : request.Start.Memory);

        var bytes = request.Resume.Memory;
        if (bytes.Length >= RangeHeaderBytes && bytes.Span[0] == RangeFormat)
            return new ScanPosition(BinaryPrimitives.ReadUInt64LittleEndian(bytes.Span[1..]),
                BinaryPrimitives.ReadUInt64LittleEndian(bytes.Span[9..]), bytes[RangeHeaderBytes..]);

        var hasSnapshot = bytes.Length >= SnapshotHeaderBytes && bytes.Span[0] == SnapshotFormat;
        var length = hasSnapshot ? BinaryPrimitives.ReadInt32LittleEndian(bytes.Span[1..]) : 0;
        if (length <= 0 || length > bytes.Length - SnapshotHeaderBytes)
            throw NodeException.Invalid("resume: the token was not returned by a scan");
        return new ScanPosition(0, 0, bytes[(SnapshotHeaderBytes + length)..])
        {
            Snapshot = bytes.Slice(SnapshotHeaderBytes, length),
        };
    }
}
