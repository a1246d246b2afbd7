namespace KvStore.Server.Forwarding;

/// <summary>Counts the calls that this node sends to other nodes, by the way that they travel. Thread-safe.</summary>
internal sealed class ForwardedCallCounts
{
    private readonly long[] _counts = new long[Enum.GetValues<ForwardingWay>().Length];

    public long this[ForwardingWay way] => Interlocked.Read(ref _counts[(int)way]);

    public void Add(ForwardingWay way) => Interlocked.Increment(ref _counts[(int)way]);
}

internal enum ForwardingWay
{
    Frame,

    Grpc,

    /// <summary>The gRPC call that fetches the large response to a call in a frame.</summary>
    Fetch,
}
