using KvStore.Server.Platform;
using KvStore.Storage.FileSystem;

namespace KvStore.Server.Stalls;

/// <summary>
/// The counters of one thread that explain a stall, or the difference between two readings. The kernel's counters are
/// available only on 64-bit Linux, and are 0 elsewhere.
/// </summary>
internal readonly record struct ThreadUsage
{
    /// <summary>The time for which the garbage collector has stopped all threads.</summary>
    public TimeSpan GarbageCollection { get; init; }
    public TimeSpan CpuWait { get; init; }
    public TimeSpan Disk { get; init; }
    public TimeSpan UserCpu { get; init; }
    public TimeSpan SystemCpu { get; init; }
    public long MinorFaults { get; init; }
    public long MajorFaults { get; init; }

    /// <summary>Reads the calling thread's counters, which takes two system calls.</summary>
    public static ThreadUsage Read() => INodePlatform.Current.ReadThreadUsage() with
    {
        GarbageCollection = GC.GetTotalPauseDuration(), Disk = DiskWait.TotalOfThread,
    };

    public ThreadUsage Since(in ThreadUsage earlier) => new()
    {
        GarbageCollection = GarbageCollection - earlier.GarbageCollection, CpuWait = CpuWait - earlier.CpuWait,
        Disk = Disk - earlier.Disk, UserCpu = UserCpu - earlier.UserCpu, SystemCpu = SystemCpu - earlier.SystemCpu,
        MinorFaults = MinorFaults - earlier.MinorFaults, MajorFaults = MajorFaults - earlier.MajorFaults,
    };
}
