namespace KvStore.Node.Admission;

/// <summary>
/// Estimates the p99 latency that a node's writes have when no background work runs. Writes are measured in blocks, and
/// the estimate is the lowest p99 of the recent blocks. The lowest is used because a block may have been slowed by
/// background work from other nodes, which this node cannot detect. Not thread-safe.
/// </summary>
internal sealed class BaselineLatency
{
    internal const int BlockWrites = 512;
    private const int BlocksKept = 16;

    /// <summary>The estimate doubles after twelve calls of <see cref="Raise"/>.</summary>
    private const double RaiseFactor = 1.06;

    private readonly long[] _blockTicks = new long[BlockWrites];
    private readonly Queue<TimeSpan> _percentiles = new(BlocksKept);
    private int _count;

    /// <summary>
    /// The estimated p99. It is zero before the first write, and twice the latency of the fastest write until the first
    /// block is complete.
    /// </summary>
    public TimeSpan Value { get; private set; }

    public void Add(TimeSpan latency)
    {
        if (_percentiles.Count == 0 && (_count == 0 || 2 * latency < Value)) Value = 2 * latency;
        _blockTicks[_count++] = latency.Ticks;
        if (_count < BlockWrites) return;
        _count = 0;
        Array.Sort(_blockTicks);
        if (_percentiles.Count == BlocksKept) _percentiles.Dequeue();
        _percentiles.Enqueue(new TimeSpan(_blockTicks[BlockWrites * 99 / 100]));
        Value = _percentiles.Min();
    }

    /// <summary>Raises the estimate by one step, after a slow write that background work did not cause.</summary>
    public void Raise(TimeSpan latency) => Value = Value == TimeSpan.Zero ? latency : Value * RaiseFactor;
}
