using System.Net.Sockets;

namespace KvStore.Protocol.Liveness;

/// <summary>A TCP connection that records for a <see cref="SilenceMonitor"/> whether its peer replies.</summary>
/// <param name="socket">The connected socket, which the stream owns.</param>
/// <param name="firstReplyMax">The time after which the connection fails if no byte has arrived, or null. A proxy
/// without a backend accepts connections but never responds, whereas a node answers the TLS handshake or the HTTP/2
/// preface at once.</param>
internal sealed class MonitoredStream(Socket socket, TimeSpan? firstReplyMax) : NetworkStream(socket, ownsSocket: true)
{
    private int _reads;
    private long _unansweredBytes;
    private volatile bool _awaitsReply = true, _isClosed;

    /// <summary>
    /// The number of reads that have begun. The connection has one reader, which reads again as soon as data has
    /// arrived, so this number shows each arrival without a continuation on the read.
    /// </summary>
    public int Reads => Volatile.Read(ref _reads);

    /// <summary>Whether the peer owes a reply to something that was sent after its last bytes arrived.</summary>
    public bool AwaitsReply => _awaitsReply;

    /// <summary>The bytes that were sent after the peer's last bytes arrived.</summary>
    public long UnansweredBytes => Volatile.Read(ref _unansweredBytes);

    public long SentBytes { get; private set; }

    /// <summary>Whether HTTP/2 has not begun yet. Until then, the peer must reply to every write.</summary>
    public bool IsInHandshake { get; set; } = true;

    public bool IsClosed => _isClosed;

    /// <summary>Whether bytes have arrived that this process has been too busy to read.</summary>
    public bool HasUnreadBytes
    {
        get
        {
            try
            {
                return Socket.Available > 0;
            }
            catch (Exception e) when (e is ObjectDisposedException or SocketException)
            {
                return false;
            }
        }
    }

    public void ExpectReply() => _awaitsReply = true;

    /// <summary>Resets the connection, which fails its calls.</summary>
    public void Abort() => Close(timeout: 0);

    public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        if (Interlocked.Increment(ref _reads) == 1)
            return firstReplyMax is { } limit
                ? ReadFirstAsync(buffer, limit, cancellationToken) : base.ReadAsync(buffer, cancellationToken);
        _awaitsReply = false;
        Volatile.Write(ref _unansweredBytes, 0);
        return base.ReadAsync(buffer, cancellationToken);
    }

    public override ValueTask WriteAsync(ReadOnlyMemory<byte> buffer, CancellationToken cancellationToken = default)
    {
        if (IsInHandshake) ExpectReply();
        SentBytes += buffer.Length;
        Interlocked.Add(ref _unansweredBytes, buffer.Length);
        var written = base.WriteAsync(buffer, cancellationToken);
        // A full send buffer also keeps pings from being written.
        if (!written.IsCompleted) ExpectReply();
        return written;
    }

    protected override void Dispose(bool disposing)
    {
        _isClosed = true;
        base.Dispose(disposing);
    }

    private async ValueTask<int> ReadFirstAsync(Memory<byte> buffer, TimeSpan limit,
        CancellationToken cancellationToken)
    {
        using var timeLimit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeLimit.ExpireAfter(limit);
        try
        {
            return await base.ReadAsync(buffer, timeLimit.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            // Fail only if no data is waiting. If this process was paused, the timeout can fire although the reply has
            // arrived.
            if (!HasUnreadBytes)
                throw new IOException("The address accepted the connection but did not answer.",
                    new SocketException((int)SocketError.TimedOut));
            return await base.ReadAsync(buffer, cancellationToken).ConfigureAwait(false);
        }
    }
}
