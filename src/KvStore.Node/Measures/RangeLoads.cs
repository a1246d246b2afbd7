using System.Collections.Concurrent;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Ranges;

namespace KvStore.Node.Measures;

/// <summary>The rate of reads and writes that one replica serves for each of its ranges. Thread-safe.</summary>
internal sealed class RangeLoads
{
    private static readonly TimeSpan SampleInterval = TimeSpan.FromSeconds(1);

    /// <summary>The time constant of the moving average.</summary>
    private static readonly TimeSpan Memory = TimeSpan.FromSeconds(3);

    private readonly ConcurrentDictionary<RangeId, Load> _ranges = [];
    private MonotonicTime _sampledAt;

    private sealed class Load
    {
        public long Operations;

        /// <summary>Negative until the first sample.</summary>
        public double PerSecond = -1;
    }

    /// <summary>A range is counted from the first sample after its arrival.</summary>
    public void Count(RangeId range, int operations)
    {
        if (_ranges.TryGetValue(range, out var load)) Interlocked.Add(ref load.Operations, operations);
    }

    /// <summary>Returns the operations per second, or null if the range has not been observed long enough.</summary>
    public double? RateOf(RangeId range) =>
        _ranges.TryGetValue(range, out var load) && Volatile.Read(ref load.PerSecond) is >= 0 and var rate
            ? rate : null;

    /// <summary>Updates the rates once per second. Only the replica's loop calls it.</summary>
    public void Sample(OwnedRanges owned, MonotonicTime now)
    {
        var elapsed = now - _sampledAt;
        if (elapsed < SampleInterval) return;
        _sampledAt = now;
        foreach (var (range, load) in _ranges)
        {
            var rate = Interlocked.Exchange(ref load.Operations, 0) / elapsed.TotalSeconds;
            var weight = load.PerSecond < 0 ? 0 : Math.Exp(-(elapsed / Memory));
            Volatile.Write(ref load.PerSecond, weight * load.PerSecond + (1 - weight) * rate);
            if (owned.Find(range) is null) _ranges.TryRemove(range, out _);
        }
        foreach (var range in owned.All) _ranges.GetOrAdd(range.Descriptor.Id, static _ => new Load());
    }
}
