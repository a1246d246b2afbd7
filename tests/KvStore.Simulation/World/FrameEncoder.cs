using System.Buffers;
using System.Runtime.CompilerServices;
using Google.Protobuf;
using KvStore.Node.Peer;

namespace KvStore.Simulation.World;

/// <summary>
/// Encodes frames. Snapshot chunks are the largest frames, and an unacknowledged chunk is resent twice per second. The
/// encoded bytes of a chunk are therefore cached when it is sent a second time, and stay cached for as long as the
/// sender keeps the chunk.
/// </summary>
internal sealed class FrameEncoder
{
    /// <summary>
    /// A scratch buffer into which each frame is encoded first, because computing a frame's size in advance would take
    /// a second pass.
    /// </summary>
    private readonly ArrayBufferWriter<byte> _written = new(16 << 10);
    private readonly ConditionalWeakTable<SnapshotChunk, SentChunk> _chunks = [];

    public EncodedFrame Encode(PeerFrame frame)
    {
        if (!IsChunkAlone(frame)) return EncodedFrame.Pooled(Write(frame));
        if (!_chunks.TryGetValue(frame.Chunks[0], out var sent))
        {
            _chunks.Add(frame.Chunks[0], new SentChunk());
            return EncodedFrame.Pooled(Write(frame));
        }
        return sent.Frame ??= EncodedFrame.Kept(Write(frame));
    }

    private ReadOnlySpan<byte> Write(PeerFrame frame)
    {
        _written.ResetWrittenCount();
        frame.WriteTo(_written);
        return _written.WrittenSpan;
    }

    private static bool IsChunkAlone(PeerFrame frame) =>
        frame.Chunks.Count == 1
            && frame.Messages.Count + frame.Hashes.Count + frame.Acknowledgements.Count + frame.Calls.Count
                + frame.Replies.Count == 0;

    private sealed class SentChunk
    {
        public EncodedFrame? Frame { get; set; }
    }
}
