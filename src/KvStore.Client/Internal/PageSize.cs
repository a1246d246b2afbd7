namespace KvStore.Client.Internal;

/// <summary>
/// Chooses the size of the next page of a long read. Each page costs a round trip, so the size grows while the network
/// round trip dominates the latency of a page. On a low-latency link, pages stay small, because a large page delays
/// other requests.
/// </summary>
internal sealed class PageSize
{
    private const uint BytesMin = 1 << 20;

    /// <summary>The largest page size, which still fits into the HTTP/2 window of a new stream.</summary>
    private const uint BytesMax = 6 << 20;

    private const double GrowBelow = 1.75, ShrinkAbove = 3;
    private static readonly TimeSpan LongLink = TimeSpan.FromMilliseconds(20);

    /// <summary>
    /// The latency limit for a page. It keeps a page on a slow link well within the timeout of one attempt.
    /// </summary>
    private static readonly TimeSpan LatencyMax = TimeSpan.FromMilliseconds(500);

    private TimeSpan _least = TimeSpan.MaxValue;

    public uint Bytes { get; private set; } = BytesMin;

    public void Received(TimeSpan latency)
    {
        if (latency < _least) _least = latency;
        if (_least < LongLink) Bytes = BytesMin;
        else if (latency > LatencyMax || latency > ShrinkAbove * _least) Bytes = Math.Max(Bytes / 2, BytesMin);
        else if (latency < GrowBelow * _least && 2 * latency < LatencyMax) Bytes = Math.Min(Bytes * 2, BytesMax);
    }

    public void Failed() => Bytes = BytesMin;
}
