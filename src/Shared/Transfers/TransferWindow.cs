namespace KvStore.Shared.Transfers;

/// <summary>
/// Limits the unacknowledged bytes of one bulk transfer to twice its bandwidth-delay product, using the latency without
/// queueing (docs/internals/decisions/regions.md). The limit doubles with each round trip until the link or the
/// receiver is saturated, and about one further round trip of data is then queued. Not thread-safe.
/// </summary>
/// <param name="piecesMin">The number of pieces that may be in flight whatever their size.</param>
internal sealed class TransferWindow(int piecesMin)
{
    /// <summary>The maximum window. It equals the amount that Raft keeps in flight to one follower.</summary>
    public const long BytesMax = 16 << 20;

    private int _pieces;
    private long _bytes;
    private TimeSpan _baseLatency = TimeSpan.MaxValue;

    /// <summary>The current window in bytes, estimated from the last acknowledgement.</summary>
    public long Limit { get; private set; }

    public bool HasRoom => _pieces < piecesMin || _bytes < Limit;

    /// <summary>Records a piece. Pass the result to <see cref="Acknowledge"/> when the receiver has it.</summary>
    public InFlightPiece Send(long bytes)
    {
        _pieces++;
        _bytes += bytes;
        return new InFlightPiece(bytes, _bytes);
    }

    /// <param name="flight">The piece.</param>
    /// <param name="latency">The time from sending the piece to its acknowledgement.</param>
    /// <param name="distance">An upper bound on the part of the latency that is caused by network distance. It keeps a
    /// slow link or a slow receiver from being mistaken for a long-distance link. If it is zero, only the minimum
    /// number of pieces is in flight.</param>
    public void Acknowledge(InFlightPiece flight, TimeSpan latency, TimeSpan distance)
    {
        _pieces--;
        _bytes -= flight.Bytes;
        if (flight.IsRepeated && latency < _baseLatency) latency = _baseLatency;
        // The base latency is normally the lowest one seen. A piece that was in flight alone may also raise it, because
        // that piece did not queue behind this transfer's own data.
        if (flight.BytesInFlight == flight.Bytes || latency < _baseLatency) _baseLatency = latency;
        var unqueued = _baseLatency < distance ? _baseLatency : distance;
        Limit = unqueued <= TimeSpan.Zero ? 0
            : (long)Math.Min(2 * flight.BytesInFlight * (unqueued / latency), BytesMax);
    }

    /// <summary>Starts again with the minimum after a loss. Earlier pieces must not be acknowledged any more.</summary>
    public void Restart() => (_pieces, _bytes, Limit) = (0, 0, 0);
}
