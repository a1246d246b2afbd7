using System.Net.Sockets;

namespace KvStore.Server.Transport;

/// <summary>Reads whole frames from a blocking socket; one thread.</summary>
/// <param name="socket">Where they come from.</param>
/// <param name="tls">What they have to pass on their way; null: nothing.</param>
internal sealed class FrameReader(Socket socket, Stream? tls = null)
{
    /// <summary>How TLS begins: a record of its handshake, which no greeting is long enough to look like.</summary>
    private static ReadOnlySpan<byte> TlsBeginning => [22, 3];
    private byte[] _buffer = new byte[256 << 10];
    private int _start, _end;

    /// <summary>What has come of the next frame.</summary>
    public ReadOnlySpan<byte> Unread => _buffer.AsSpan(_start, _end - _start);

    /// <summary>The next frame's body, valid until the next call; false at the end of the stream.</summary>
    /// <exception cref="InvalidDataException">Not a frame.</exception>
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
                _start += PeerFraming.HeaderBytes + length;
                return true;
            }

            if (TryFill(length < 0 ? PeerFraming.HeaderBytes : PeerFraming.HeaderBytes + length)) continue;
            body = default;
            return false;
        }
    }

    /// <summary>Whether the other side begins with TLS, in place of a frame.</summary>
    public bool BeginsWithTls()
    {
        while (Unread.Length < TlsBeginning.Length)
            if (!TryFill(PeerFraming.HeaderBytes)) return false;
        return Unread.StartsWith(TlsBeginning);
    }

    /// <summary>Reads what has come; false at the end of the stream.</summary>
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
        if (_end < _buffer.Length && (_start == 0 || _buffer.Length - _start >= frameBytes)) return;
        var target = _start > 0 ? _buffer
            : new byte[Math.Min(_buffer.Length * 2, PeerFraming.HeaderBytes + PeerFraming.BodyBytesMax)];
        Buffer.BlockCopy(_buffer, _start, target, 0, _end - _start);
        _buffer = target;
        _end -= _start;
        _start = 0;
    }
}
