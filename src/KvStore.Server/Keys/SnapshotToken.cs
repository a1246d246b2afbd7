using System.Buffers.Binary;
using System.Buffers.Text;
using Google.Protobuf;
using KvStore.Node;
using KvStore.Node.SnapshotReads;
using KvStore.Protocol.Paging;
using KvStore.StateMachine;
using KvStore.Storage;
using KvStore.Storage.Engine;

namespace KvStore.Server.Keys;

/// <summary>
/// Encodes the snapshot of an iteration for its caller, so that any node can serve the next page without keeping state
/// (docs/internals/formats/collections.md). A forged token is harmless, because it selects revisions but no keys.
/// </summary>
internal static class SnapshotToken
{
    private const char CursorSeparator = '.';
    private const int ChecksumBytes = sizeof(uint);

    /// <summary>These exceed every real snapshot, and bound the memory that a forged token can claim.</summary>
    private const int PartsMax = 2048, StartBytesMax = 4097;

    public static NodeException Expired() => new(NodeErrorCode.Compacted, PagedScan.ExpiredSnapshotMessage);

    public static byte[] Encode(SnapshotRevisions snapshot, ReadOnlySpan<byte> clusterId)
    {
        using var bytes = new MemoryStream();
        using var output = new CodedOutputStream(bytes);
        output.WriteFixed32(Crc32C.Of(clusterId));

        var previous = ReadOnlySpan<byte>.Empty;
        foreach (var part in snapshot.Parts)
        {
            var start = part.Keys.Start.Span;
            var shared = start.CommonPrefixLength(previous);
            output.WriteBytes(ByteString.CopyFrom(start[shared..]));
            output.WriteUInt32((uint)shared);
            if (start.IsEmpty) output.WriteUInt64(part.Keyspace.Value);
            output.WriteUInt64(part.Revision.Value);
            previous = start;
        }

        output.Flush();
        output.WriteFixed32(Crc32C.Of(bytes.ToArray()));
        output.Flush();
        return bytes.ToArray();
    }

    /// <exception cref="NodeException">The token is corrupt, or another cluster has issued it.</exception>
    public static SnapshotRevisions Decode(ReadOnlySpan<byte> token, ReadOnlySpan<byte> clusterId)
    {
        if (token.Length <= 2 * ChecksumBytes) throw Corrupt();
        var content = token[..^ChecksumBytes];
        if (BinaryPrimitives.ReadUInt32LittleEndian(token[^ChecksumBytes..]) != Crc32C.Of(content)) throw Corrupt();

        // A standby that has taken over has revisions of its own.
        if (BinaryPrimitives.ReadUInt32LittleEndian(content) != Crc32C.Of(clusterId)) throw Expired();

        try
        {
            using var input = new CodedInputStream(content[ChecksumBytes..].ToArray());
            return ReadParts(input);
        }
        catch (InvalidProtocolBufferException)
        {
            throw Corrupt();
        }
    }

    /// <summary>Returns a cursor that continues in a snapshot.</summary>
    public static string AddTo(string cursor, SnapshotRevisions snapshot, ReadOnlySpan<byte> clusterId) =>
        cursor + CursorSeparator + Base64Url.EncodeToString(Encode(snapshot, clusterId));

    /// <summary>Separates a cursor's position from its snapshot, which is null for a plain cursor.</summary>
    /// <inheritdoc cref="Decode" path="/exception"/>
    public static (string Position, SnapshotRevisions? Snapshot) Split(string cursor, ReadOnlySpan<byte> clusterId)
    {
        if (cursor.Split(CursorSeparator, 2) is not [var position, var token]) return (cursor, null);
        if (position.Length == 0 || !Base64Url.IsValid(token)) throw Corrupt();
        return (position, Decode(Base64Url.DecodeFromChars(token), clusterId));
    }

    private static SnapshotRevisions ReadParts(CodedInputStream input)
    {
        List<(KeyspaceId, ReadOnlyMemory<byte>, Revision)> starts = [];
        byte[] previous = [];
        KeyspaceId? keyspace = null;

        while (!input.IsAtEnd)
        {
            var suffix = input.ReadBytes();
            var shared = input.ReadUInt32();
            if (starts.Count == PartsMax || shared > previous.Length || shared + suffix.Length > StartBytesMax)
                throw Corrupt();

            byte[] start = [.. previous.AsSpan(0, (int)shared), .. suffix.Span];
            if (start.Length == 0) keyspace = new KeyspaceId(input.ReadUInt64());
            else if (start.AsSpan().SequenceCompareTo(previous) <= 0) throw Corrupt();

            starts.Add((keyspace ?? throw Corrupt(), start, new Revision(input.ReadUInt64())));
            previous = start;
        }
        return new SnapshotRevisions(starts);
    }

    private static NodeException Corrupt() => NodeException.Invalid(PagedScan.InvalidCursorMessage);
}
