using System.Buffers.Binary;
using KvStore.Node.Peer;
using KvStore.Storage;
using ZstdSharp;

namespace KvStore.Server.Peers;

/// <summary>Decodes the compressed frames of one connection. Not thread-safe.</summary>
internal sealed class FrameDecompressor : IDisposable
{
    private Decompressor? _zstd;

    /// <summary>
    /// Decompresses a body in one step into a buffer of its declared size. In this mode zstd allocates no window, so
    /// the sender cannot make it use more memory.
    /// </summary>
    /// <exception cref="InvalidDataException">The body is corrupt or too large.</exception>
    public PeerFrame Decode(ReadOnlySpan<byte> body)
    {
        if (!BinaryPrimitives.TryReadUInt32LittleEndian(body, out var size)) throw Corrupt("it has no size");
        if (size > PeerFraming.DecompressedBytesMax)
            throw new InvalidDataException($"received a compressed peer frame that expands to {size} bytes; the limit "
                + $"is {PeerFraming.DecompressedBytesMax}");
        var buffer = BufferPool.Rent((int)size);
        try
        {
            var plain = buffer.AsSpan(0, (int)size);
            _zstd ??= new Decompressor();
            if (!_zstd.TryUnwrap(body[sizeof(int)..], plain, out var written) || written != size)
                throw Corrupt($"it does not expand to the declared {size} bytes");
            return PeerFrame.Parser.ParseFrom(plain);
        }
        catch (ZstdException e)
        {
            throw Corrupt(e.Message);
        }
        finally
        {
            BufferPool.Return(buffer);
        }
    }

    public void Dispose() => _zstd?.Dispose();

    private static InvalidDataException Corrupt(string reason) =>
        new($"received a corrupt compressed peer frame: {reason}");
}
