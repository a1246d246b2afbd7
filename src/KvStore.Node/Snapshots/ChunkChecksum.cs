using Google.Protobuf;
using KvStore.Node.Peer;
using KvStore.Storage;

namespace KvStore.Node.Snapshots;

/// <summary>
/// Computes the CRC32C of a snapshot chunk. The input is the stream id, number, term and done flag (u64 each, little
/// endian), followed by the serialized state, the size of a state in pieces (u64) and the piece, if there are any. Each
/// record then adds its range incarnation, revision, sub-revision and length (u64 each), and its bytes.
/// </summary>
internal static class ChunkChecksum
{
    public static uint Of(SnapshotChunk chunk)
    {
        var crc = 0u;
        Add(ref crc, chunk.StreamId);
        Add(ref crc, chunk.Number);
        Add(ref crc, chunk.Term);
        Add(ref crc, chunk.Done ? 1UL : 0);
        if (chunk.State is { } state) Add(ref crc, state.ToByteArray());
        if (chunk.StateBytes > 0) Add(ref crc, chunk.StateBytes);
        Add(ref crc, chunk.StatePiece.Span);
        foreach (var record in chunk.Records)
        {
            Add(ref crc, record.Incarnation);
            Add(ref crc, record.Revision);
            Add(ref crc, record.Sub);
            Add(ref crc, (ulong)record.Record.Length);
            Add(ref crc, record.Record.Span);
        }
        return crc;
    }

    private static void Add(ref uint crc, ulong value) => crc = Crc32C.Append(crc, value);

    private static void Add(ref uint crc, ReadOnlySpan<byte> bytes) => crc = Crc32C.Append(crc, bytes);
}
