using System.Net.Sockets;

namespace KvStore.Server.Peers;

/// <summary>Reads complete frames from a blocking socket. Not thread-safe.</summary>
/// <param name="socket">The socket from which the frames are read.</param>
/// <param name="tls">The TLS stream over the socket, or null for plain text.</param>
internal sealed class FrameReader(Socket socket, Stream? tls = null)
{
    /// <summary>
    /// The initial buffer size, and the largest buffer that is retained. A larger buffer is released after the frame
    /// that needed it.
    /// </summary>
    private const int FirstBytes = 256 << 10, KeptBytesMax = 8 << 20;

    /// <summary>
    /// The first bytes of a TLS handshake record. A Hello frame is never long enough for its length field to match
    /// them.
    /// </summary>
    private static ReadOnlySpan<byte> TlsBeginning => [22, 3];
    private byte[] _buffer = new byte[FirstBytes];
    private int _start, _end;

    /// <summary>The bytes that have been received but not yet returned as a frame.</summary>
    public ReadOnlySpan<byte> Unread => _buffer.AsSpan(_start, _end - _start);

    /// <summary>Whether the body that was read last is compressed.</summary>
    public bool IsCompressed { get; private set; }

    /// <summary>
    /// Reads the next frame's body, which is valid until the next call. Returns false at the end of the stream.
    /// </summary>
    /// <exception cref="InvalidDataException">The frame's length or checksum is invalid.</exception>
    public bool TryRead(out ReadOnlySpan<byte> body)
    {
        while (true)
        {
            var received = _buffer.AsSpan(_start, _end - _start);
            var length = PeerFraming.BodyLength(received);
            if (length >= 0 && received.Length >= PeerFraming.HeaderBytes + length)
            {
                body = received.Slice(PeerFraming.HeaderBytes, length);
                PeerFraming.Verify(received, body);
                IsCompressed = PeerFraming.IsCompressed(received);
                _start += PeerFraming.HeaderBytes + length;
                return true;
            }

            if (TryFill(length < 0 ? PeerFraming.HeaderBytes : PeerFraming.HeaderBytes + length)) continue;
            body = default;
            return false;
        }
    }

    /// <summary>Whether the connection begins with a TLS handshake instead of a frame.</summary>
    public bool BeginsWithTls()
    {
        while (Unread.Length < TlsBeginning.Length)
            if (!TryFill(PeerFraming.HeaderBytes)) return false;
        return Unread.StartsWith(TlsBeginning);
    }

    /// <summary>Reads more bytes into the buffer. Returns false at the end of the stream.</summary>
    private bool TryFill(int frameBytes)
    {
        MakeRoom(frameBytes);
        var free = _buffer.AsSpan(_end);
        var read = tls is null ? socket.Receive(free) : tls.Read(free);
        _end += read;
        return read > 0;
    }

    /// <summary>The buffer grows only when it is full, so a header alone cannot cause a large allocation.</summary>
    private void MakeRoom(int frameBytes)
    {
        if (_start == _end) _start = _end = 0;
        if (_end == 0 && _buffer.Length > KeptBytesMax) _buffer = new byte[FirstBytes];
        if (_end < _buffer.Length && (_start == 0 || _buffer.Length - _start >= frameBytes)) return;
        var target = _start > 0 ? _buffer
            : new byte[Math.Min(_buffer.Length * 2, PeerFraming.HeaderBytes + PeerFraming.BodyBytesMax)];
        Buffer.BlockCopy(_buffer, _start, target, 0, _end - _start);
        _buffer = target;
        _end -= _start;
        _start = 0;
    }
}
