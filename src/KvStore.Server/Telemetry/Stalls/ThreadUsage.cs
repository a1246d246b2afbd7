using System.Buffers.Text;
using System.Runtime.InteropServices;
using KvStore.Storage.FileSystem;
using Microsoft.Win32.SafeHandles;

namespace KvStore.Server.Telemetry.Stalls;

/// <summary>
/// The counters of one thread that explain a stall, or the difference between two readings. The kernel's counters are
/// available only on 64-bit Linux, and are 0 elsewhere.
/// </summary>
internal readonly partial record struct ThreadUsage
{
    private const int CallingThread = 1, ReadOnlyCloseOnExec = 0x80000;

    /// <summary>The thread's scheduler statistics. Opening the file costs more than reading it.</summary>
    [ThreadStatic] private static SafeFileHandle? _schedulerFile;

    /// <summary>The time for which the garbage collector has stopped all threads.</summary>
    public TimeSpan GarbageCollection { get; init; }
    public TimeSpan CpuWait { get; init; }
    public TimeSpan Disk { get; init; }
    public TimeSpan UserCpu { get; init; }
    public TimeSpan SystemCpu { get; init; }
    public long MinorFaults { get; init; }
    public long MajorFaults { get; init; }

    /// <summary>Reads the calling thread's counters, which takes two system calls.</summary>
    public static unsafe ThreadUsage Read()
    {
        var usage = new ThreadUsage { GarbageCollection = GC.GetTotalPauseDuration(), Disk = DiskWait.TotalOfThread };
        // struct rusage: two timevals, followed by 14 counters of which the fifth and sixth count page faults.
        var fields = stackalloc long[18];
        if (!OperatingSystem.IsLinux() || !Environment.Is64BitProcess || GetUsage(CallingThread, fields) != 0)
            return usage;
        return usage with
        {
            UserCpu = TimeSpan.FromSeconds(fields[0], microseconds: fields[1]),
            SystemCpu = TimeSpan.FromSeconds(fields[2], microseconds: fields[3]),
            MinorFaults = fields[8], MajorFaults = fields[9], CpuWait = ReadRunQueueTime(),
        };
    }

    /// <summary>Closes the file of a thread that is about to exit. For pool threads, the finalizer does it.</summary>
    public static void ReleaseThread()
    {
        _schedulerFile?.Dispose();
        _schedulerFile = null;
    }

    public ThreadUsage Since(in ThreadUsage earlier) => new()
    {
        GarbageCollection = GarbageCollection - earlier.GarbageCollection, CpuWait = CpuWait - earlier.CpuWait,
        Disk = Disk - earlier.Disk, UserCpu = UserCpu - earlier.UserCpu, SystemCpu = SystemCpu - earlier.SystemCpu,
        MinorFaults = MinorFaults - earlier.MinorFaults, MajorFaults = MajorFaults - earlier.MajorFaults,
    };

    /// <summary>The second number of schedstat, in nanoseconds. It is 0 where the kernel has no such file.</summary>
    private static unsafe TimeSpan ReadRunQueueTime()
    {
        const int LineBytesMax = 64;
        _schedulerFile ??= new SafeFileHandle(Open("/proc/thread-self/schedstat", ReadOnlyCloseOnExec), true);
        var bytes = stackalloc byte[LineBytesMax];
        var length = _schedulerFile.IsInvalid ? 0 : ReadAt(_schedulerFile, bytes, LineBytesMax, 0);
        var line = new ReadOnlySpan<byte>(bytes, (int)Math.Max(length, 0));
        return Utf8Parser.TryParse(line[(line.IndexOf((byte)' ') + 1)..], out long nanoseconds, out _)
            ? TimeSpan.FromTicks(nanoseconds / TimeSpan.NanosecondsPerTick) : TimeSpan.Zero;
    }

    [LibraryImport("libc", EntryPoint = "getrusage")]
    private static unsafe partial int GetUsage(int who, long* usage);

    [LibraryImport("libc", EntryPoint = "open", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Open(string path, int flags);

    [LibraryImport("libc", EntryPoint = "pread")]
    private static unsafe partial nint ReadAt(SafeFileHandle file, byte* buffer, nint count, long offset);
}
