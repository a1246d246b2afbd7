namespace KvStore.Protocol.Liveness;

/// <summary>
/// Wraps the plain text of an HTTP/2 connection, and reports each outgoing frame that the peer must acknowledge.
/// Silence alone proves nothing, because .NET sends no pings on a connection that is idle or being drained.
/// </summary>
/// <param name="inner">The plain text, which this stream owns.</param>
/// <param name="pinged">Is called before a PING or SETTINGS frame is written.</param>
internal sealed class PingDetector(Stream inner, Action pinged) : Stream
{
    private const int PrefaceBytes = 24, HeaderBytes = 9;
    private const byte SettingsFrame = 4, PingFrame = 6, AckFlag = 1;

    private readonly byte[] _header = new byte[HeaderBytes];
    private int _headerWritten;
    /// <summary>The bytes before the next frame header.</summary>
    private int _payloadLeft = PrefaceBytes;

    public override bool CanRead => true;

    public override bool CanSeek => false;

    public override bool CanWrite => true;

    public override long Length => throw new NotSupportedException();

    public override long Position { get => Length; set => throw new NotSupportedException(); }

    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
        inner.ReadAsync(buffer, cancellationToken);

    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        Examine(buffer.Span);
        return inner.WriteAsync(buffer, cancellationToken);
    }

    public override Task FlushAsync(CancellationToken cancellationToken) => inner.FlushAsync(cancellationToken);

    public override void Flush() => inner.Flush();

    public override int Read(byte[] buffer, int offset, int count) => inner.Read(buffer, offset, count);

    public override void Write(byte[] buffer, int offset, int count)
    {
        Examine(buffer.AsSpan(offset, count));
        inner.Write(buffer, offset, count);
    }

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    protected override void Dispose(bool disposing)
    {
        if (disposing) inner.Dispose();
        base.Dispose(disposing);
    }

    private void Examine(ReadOnlySpan<byte> bytes)
    {
        while (bytes.Length > _payloadLeft)
        {
            _header[_headerWritten++] = bytes[_payloadLeft];
            bytes = bytes[(_payloadLeft + 1)..];
            _payloadLeft = 0;
            if (_headerWritten < HeaderBytes) continue;
            (_headerWritten, _payloadLeft) = (0, (_header[0] << 16) | (_header[1] << 8) | _header[2]);
            if (_header[3] is SettingsFrame or PingFrame && (_header[4] & AckFlag) == 0) pinged();
        }
        _payloadLeft -= bytes.Length;
    }
}
