using System.Diagnostics;
using System.Runtime.InteropServices;

namespace KvStore.Protocol.Platform;

/// <summary>
/// A monotonic clock that includes the time for which the machine has slept, so that sleep cannot extend a lease.
/// .NET has such a clock only on Windows.
/// </summary>
internal static class BootClock
{
    /// <summary>CLOCK_BOOTTIME of Linux and CLOCK_MONOTONIC_RAW of macOS.</summary>
    private const int LinuxClock = 7, MacClock = 4;

    public static bool IsSupported =>
        OperatingSystem.IsLinux() || OperatingSystem.IsMacOS() || OperatingSystem.IsWindows();

    public static long Nanoseconds()
    {
#pragma warning disable RS0030 // This is a real clock, which a simulator replaces as a whole.
        if (OperatingSystem.IsWindows()) return Stopwatch.GetElapsedTime(0).Ticks * TimeSpan.NanosecondsPerTick;
#pragma warning restore RS0030
        var clock = OperatingSystem.IsLinux() ? LinuxClock : OperatingSystem.IsMacOS() ? MacClock
            : throw new PlatformNotSupportedException("A KvStore node runs only on Linux, Windows and macOS.");
        if (ClockGetTime(clock, out var time) != 0) throw new InvalidOperationException("clock_gettime failed.");
        return time.Seconds * 1_000_000_000L + time.Nanoseconds;
    }

    [StructLayout(LayoutKind.Sequential)]
    private struct TimeSpecification
    {
        public nint Seconds;
        public nint Nanoseconds;
    }

#pragma warning disable SYSLIB1054 // The arguments need no marshalling, and LibraryImport would require unsafe code.
    [DllImport("libc", EntryPoint = "clock_gettime")]
    [SuppressGCTransition]
    private static extern int ClockGetTime(int clock, out TimeSpecification time);
#pragma warning restore SYSLIB1054
}
