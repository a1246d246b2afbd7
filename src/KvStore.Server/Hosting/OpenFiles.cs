using System.Runtime.InteropServices;

namespace KvStore.Server.Hosting;

/// <summary>
/// How many files and connections the process may have open at once (RLIMIT_NOFILE), and how many of them are kept for
/// files.
/// </summary>
internal static partial class OpenFiles
{
    private const int OpenFilesLimit = 7;
    private const long ReserveMax = 8192;

    /// <summary>
    /// Raises the limit as far as the process may, and says what it is then. Where there is none, a number that is
    /// never reached.
    /// </summary>
    public static long RaiseLimit()
    {
        if (!OperatingSystem.IsLinux() || GetLimit(OpenFilesLimit, out var limit) != 0) return int.MaxValue;
        var raised = limit with { Soft = limit.Hard };
        if (limit.Soft < limit.Hard && SetLimit(OpenFilesLimit, raised) == 0) limit = raised;
        return (long)Math.Min(limit.Soft, int.MaxValue);
    }

    /// <summary>How many are open; 0 where the system does not tell.</summary>
    public static long Count() =>
        Directory.Exists("/proc/self/fd") ? Directory.EnumerateFileSystemEntries("/proc/self/fd").Count() : 0;

    public static long Max() => OperatingSystem.IsLinux() && GetLimit(OpenFilesLimit, out var limit) == 0
        ? (long)Math.Min(limit.Soft, int.MaxValue) : int.MaxValue;

    /// <summary>
    /// How many connections all ports together accept. The log, the engine's segments (16 a GiB of records) and
    /// connections to other nodes have the other half, which a log that cannot open its next file would otherwise miss;
    /// a high limit leaves them a fixed number.
    /// </summary>
    public static int ConnectionsMax(long limit) => (int)Math.Max(3, limit - Math.Min(limit / 2, ReserveMax));

    /// <summary>
    /// What the port for health and the one between nodes each have of that, so that a node full of clients still
    /// answers there.
    /// </summary>
    public static int SmallPortMax(int connectionsMax) => Math.Clamp(connectionsMax / 8, 1, 256);

    /// <summary>What the two small ports leave to clients.</summary>
    public static int ClientPortMax(int connectionsMax) => connectionsMax - 2 * SmallPortMax(connectionsMax);

    [LibraryImport("libc", EntryPoint = "getrlimit", SetLastError = true)]
    private static partial int GetLimit(int resource, out Limit limit);

    [LibraryImport("libc", EntryPoint = "setrlimit", SetLastError = true)]
    private static partial int SetLimit(int resource, in Limit limit);

    /// <summary>struct rlimit of 64-bit Linux.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private record struct Limit(ulong Soft, ulong Hard);
}
