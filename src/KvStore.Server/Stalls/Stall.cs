using KvStore.Node.Workers;

namespace KvStore.Server.Stalls;

/// <summary>A period in which a worker made no progress for its callers, broken down by cause.</summary>
/// <remarks>
/// The counters overlap: a thread can wait for the CPU during a sync, or run a garbage collection itself. Time is
/// therefore attributed to the causes in a fixed order, and each cause gets at most the time that remains.
/// </remarks>
internal sealed class Stall
{
    private readonly List<(StallCause Cause, TimeSpan Time)> _parts = [];
    private TimeSpan _unexplained;

    private Stall(string worker, TimeSpan duration, in ThreadUsage usage)
    {
        (Worker, Duration, _unexplained) = (worker, duration, duration);
        Attribute(StallCause.GarbageCollection, usage.GarbageCollection);
        Attribute(StallCause.CpuWait, usage.CpuWait);
    }

    public string Worker { get; }
    public TimeSpan Duration { get; }

    /// <summary>The causes, longest first. Their times add up to <see cref="Duration"/>.</summary>
    public IEnumerable<(StallCause Cause, TimeSpan Time)> Parts => _parts
        .AggregateBy(part => part.Cause, TimeSpan.Zero, (sum, part) => sum + part.Time)
        .OrderByDescending(part => part.Value).Select(part => (part.Key, part.Value));

    /// <summary>The time for which the thread could not run at all, so that any work would have been slow.</summary>
    public TimeSpan Paused => _parts
        .Where(part => part.Cause is StallCause.GarbageCollection or StallCause.CpuWait or StallCause.Suspended)
        .Aggregate(TimeSpan.Zero, (sum, part) => sum + part.Time);

    /// <summary>
    /// Attributes a worker's long iteration to its causes. It assumes that a worker spends little time in the kernel
    /// except for page faults and I/O.
    /// </summary>
    /// <param name="paused">The time for which the whole process is known not to have run.</param>
    public static Stall OfIteration(IWorker worker, TimeSpan duration, in ThreadUsage usage, TimeSpan paused = default)
    {
        var stall = new Stall(worker.Name, duration, usage);
        stall.Attribute(StallCause.Suspended, paused - usage.GarbageCollection - usage.CpuWait);
        var work = worker.Role == WorkerRole.Apply ? StallCause.Apply : StallCause.Cpu;
        stall.Attribute(StallCause.Disk, usage.Disk);
        stall.Attribute(usage.MinorFaults + usage.MajorFaults > 0 ? StallCause.PageFault : work, usage.SystemCpu);
        stall.Attribute(work, usage.UserCpu);
        var blocked = worker.Role == WorkerRole.Log ? StallCause.Disk : StallCause.Lock;
        stall.Attribute(usage.MajorFaults > 0 ? StallCause.PageFault : blocked, duration);
        return stall;
    }

    /// <summary>Explains why a sleeping worker woke later than it had requested.</summary>
    public static Stall OfLateTimer(IWorker worker, TimeSpan delay, in ThreadUsage usage)
    {
        var stall = new Stall(worker.Name, delay, usage);
        stall.Attribute(usage.MajorFaults > 0 ? StallCause.PageFault : StallCause.Suspended, delay);
        return stall;
    }

    private void Attribute(StallCause cause, TimeSpan time)
    {
        if (time > _unexplained) time = _unexplained;
        if (time <= TimeSpan.Zero) return;
        _parts.Add((cause, time));
        _unexplained -= time;
    }
}
