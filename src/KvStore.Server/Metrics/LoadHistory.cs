using KvStore.Node.Measures;
using KvStore.Node.Time;
using KvStore.Protocol.V1;
using KvStore.Raft;
using KvStore.Server.Telemetry;

namespace KvStore.Server.Metrics;

/// <summary>Keeps the node's load of the last 15 minutes in memory, for the console's charts. Thread-safe.</summary>
internal sealed class LoadHistory : IDisposable
{
    public static readonly TimeSpan Interval = TimeSpan.FromSeconds(5), Length = TimeSpan.FromMinutes(15);

    private readonly OperationCounts _operations;
    private readonly NodeWorkerMetrics _workers;
    private readonly Func<double> _diskFreeBytes;
    private readonly ITimeSource _time;
    private readonly ITimer _timer;
    private readonly Queue<(MonotonicTime Time, LoadSample Sample)> _samples = new();
    private Reading _previous;

    public LoadHistory(OperationCounts operations, NodeWorkerMetrics workers, Func<double> diskFreeBytes,
        ITimeSource time)
    {
        (_operations, _workers, _diskFreeBytes, _time) = (operations, workers, diskFreeBytes, time);
        _previous = Totals();
        _timer = Ambient.Time.CreateTimer(_ => Record(), null, Interval, Interval);
    }

    public List<LoadSample> Read()
    {
        lock (_samples)
        {
            var now = _time.Now;
            return [.. _samples.Select(each =>
                new LoadSample(each.Sample) { AgeMs = (ulong)(now - each.Time).TotalMilliseconds })];
        }
    }

    public void Record()
    {
        var diskFreeBytes = DiskFreeBytes();
        lock (_samples)
        {
            var current = Totals();
            var seconds = (current.Time - _previous.Time).TotalSeconds;
            if (seconds <= 0) return;
            long[] counts = [.. current.Durations.Zip(_previous.Durations, (after, before) => after - before)];
            var sample = new LoadSample
            {
                OperationsPerSecond = counts.Sum() / seconds, P99Seconds = P99(counts),
                ErrorsPerSecond = (current.Errors - _previous.Errors) / seconds, DiskFreeBytes = diskFreeBytes,
                CpuCores = (current.Cpu - _previous.Cpu).TotalSeconds / seconds, ResidentBytes = Environment.WorkingSet,
            };
            if (SyncLatency(current) is { } sync) sample.SyncSeconds = sync.TotalSeconds;
            _samples.Enqueue((current.Time, sample));
            _previous = current;
            while (current.Time - _samples.Peek().Time > Length) _samples.Dequeue();
        }
    }

    public void Dispose() => _timer.Dispose();

    /// <summary>
    /// Returns the free disk space, or 0 if the disk has failed. It must not throw, because an exception in the timer
    /// callback would terminate the process.
    /// </summary>
    private double DiskFreeBytes()
    {
        try
        {
            return _diskFreeBytes();
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return 0;
        }
    }

    /// <summary>A running sync counts too, because a disk that hangs completes none.</summary>
    private TimeSpan? SyncLatency(Reading current)
    {
        var syncs = current.Syncs - _previous.Syncs;
        TimeSpan? mean = syncs > 0 ? (current.SyncTime - _previous.SyncTime) / syncs : null;
        return _workers.SlowSyncs.Read(current.Time) is [.., { IsRunning: true } running] && !(mean > running.Longest)
            ? running.Longest : mean;
    }

    private static double P99(long[] counts)
    {
        var remaining = Math.Ceiling(counts.Sum() * 0.99);
        if (remaining == 0) return 0;
        for (var bucket = 0; bucket < DurationHistogram.Bounds.Length; bucket++)
            if ((remaining -= counts[bucket]) <= 0) return DurationHistogram.Bounds[bucket];
        return DurationHistogram.Bounds[^1];
    }

    private Reading Totals()
    {
        var totals = new long[DurationHistogram.Bounds.Length + 1];
        foreach (var (_, durations) in _operations.Durations)
            foreach (var (bucket, count) in durations.Read().Index()) totals[bucket] += count;
        return new Reading(_time.Now, totals, _operations.Failures.Sum(failure => failure.Count),
            Environment.CpuUsage.TotalTime, _workers.LogSyncs.Read().Sum(), _workers.LogSyncs.Sum);
    }

    private sealed record Reading(MonotonicTime Time, long[] Durations, long Errors, TimeSpan Cpu, long Syncs,
        TimeSpan SyncTime);
}
