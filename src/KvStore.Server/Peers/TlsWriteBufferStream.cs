using System.Net.Sockets;
using KvStore.Storage;

namespace KvStore.Server.Peers;

/// <summary>
/// The stream between TLS and the socket. During the handshake, writes go straight to the socket. Afterwards they are
/// buffered, and the link sends them when the socket has room. Not thread-safe.
/// </summary>
/// <param name="socket">The socket, which must be in blocking mode for as long as writes are not buffered.</param>
/// <param name="ahead">The bytes that have already been read from the socket.</param>
internal sealed class TlsWriteBufferStream(Socket socket, ReadOnlyMemory<byte> ahead = default) : Stream
{
    private ReadOnlyMemory<byte> _ahead = ahead;
    private byte[]? _kept;
    private int _keptBytes;

    public override bool CanRead => true;
    public override bool CanSeek => false;
    public override bool CanWrite => true;
    public override long Length => throw new NotSupportedException();
    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    /// <summary>Buffers all writes until <see cref="Take"/> is called.</summary>
    public void Keep(int bytesExpected)
    {
        _kept = BufferPool.Rent(bytesExpected);
        _keptBytes = 0;
    }

    /// <summary>Returns the buffered bytes in a pooled buffer, which the caller must return to the pool.</summary>
    public ArraySegment<byte> Take()
    {
        var taken = new ArraySegment<byte>(_kept!, 0, _keptBytes);
        _kept = null;
        return taken;
    }

    public override int Read(Span<byte> buffer)
    {
        if (_ahead.IsEmpty) return socket.Receive(buffer);
        var length = Math.Min(_ahead.Length, buffer.Length);
        _ahead.Span[..length].CopyTo(buffer);
        _ahead = _ahead[length..];
        return length;
    }

    public override void Write(ReadOnlySpan<byte> buffer)
    {
        if (_kept is null)
        {
            while (!buffer.IsEmpty) buffer = buffer[socket.Send(buffer)..];
            return;
        }

        if (_kept.Length - _keptBytes < buffer.Length)
        {
            var larger = BufferPool.Rent(Math.Max(2 * _kept.Length, _keptBytes + buffer.Length));
            _kept.AsSpan(0, _keptBytes).CopyTo(larger);
            BufferPool.Return(_kept);
            _kept = larger;
        }

        buffer.CopyTo(_kept.AsSpan(_keptBytes));
        _keptBytes += buffer.Length;
    }

    public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

    public override void Write(byte[] buffer, int offset, int count) => Write(buffer.AsSpan(offset, count));

    public override void Flush()
    {
    }

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();
}
