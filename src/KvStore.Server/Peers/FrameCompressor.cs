using System.Buffers.Binary;
using KvStore.Node.Peer;
using KvStore.Storage;
using ZstdSharp;

namespace KvStore.Server.Peers;

/// <summary>
/// Compresses the frames of one peer link with zstd (docs/internals/formats/peer.md). One thread may call
/// <see cref="ShouldTry"/> while another calls <see cref="Compress"/>.
/// </summary>
internal sealed class FrameCompressor : IDisposable
{
    /// <summary>The fastest regular level, because writes wait for the compression.</summary>
    private const int Level = 1;

    /// <summary>A smaller body would shrink too little to be worth the CPU time.</summary>
    private const int BodyBytesMin = 512;

    /// <summary>A compressed body is used only if it is smaller by the original size divided by this number.</summary>
    private const int SavingDivisor = 8;

    /// <summary>
    /// After each frame that does not shrink, about twice as many frames as before are skipped, up to this number.
    /// </summary>
    private const int SkippedFramesMax = 63;

    private Compressor? _zstd;
    private int _backoff, _framesToSkip;

    /// <summary>Whether a frame carries enough data to be compressed. Heartbeats never do, however many.</summary>
    public static bool IsCandidate(PeerFrame frame, int bodyBytes) =>
        bodyBytes is >= BodyBytesMin and <= PeerFraming.DecompressedBytesMax
        && (frame.Chunks.Count + frame.Calls.Count + frame.Replies.Count > 0
            || frame.Messages.Any(static message => message.Entries.Count > 0));

    /// <summary>Returns false, and counts the frame as skipped, if recent frames were incompressible.</summary>
    public bool ShouldTry() => Volatile.Read(ref _framesToSkip) <= 0 || Interlocked.Decrement(ref _framesToSkip) < 0;

    /// <summary>
    /// Returns the compressed frame in a pooled buffer and returns the original's buffer to the pool. If the frame does
    /// not shrink enough, it is returned unchanged.
    /// </summary>
    public ArraySegment<byte> Compress(ArraySegment<byte> frame)
    {
        const int DataOffset = PeerFraming.HeaderBytes + sizeof(int);
        var body = frame.AsSpan(PeerFraming.HeaderBytes);
        var bytesMax = body.Length - body.Length / SavingDivisor - sizeof(int);
        var buffer = BufferPool.Rent(DataOffset + bytesMax);
        _zstd ??= new Compressor(Level);
        var hasShrunk = _zstd.TryWrap(body, buffer.AsSpan(DataOffset, bytesMax), out var written);
        _backoff = hasShrunk ? 0 : Math.Min(2 * _backoff + 1, SkippedFramesMax);
        Volatile.Write(ref _framesToSkip, _backoff);
        BufferPool.Return(hasShrunk ? frame.Array! : buffer);
        if (!hasShrunk) return frame;
        BinaryPrimitives.WriteInt32LittleEndian(buffer.AsSpan(PeerFraming.HeaderBytes), body.Length);
        var compressed = new ArraySegment<byte>(buffer, 0, DataOffset + written);
        PeerFraming.WriteCompressedHeader(compressed);
        return compressed;
    }

    public void Dispose() => _zstd?.Dispose();
}
