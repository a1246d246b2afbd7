using System.Runtime.InteropServices;
using System.Runtime.Versioning;

namespace KvStore.Server.Platform;

/// <summary>RLIMIT_NOFILE on 64-bit Unix systems. The runtime of a native program does not raise it.</summary>
[UnsupportedOSPlatform("windows")]
internal static partial class OpenFilesLimit
{
    private static readonly int Resource = OperatingSystem.IsLinux() ? 7 : 8;

    /// <summary>Raises the soft limit to the hard limit, or to the ceiling if that is lower.</summary>
    public static void Raise(ulong ceiling)
    {
        if (GetLimit(Resource, out var limit) == 0 && limit.Soft < Math.Min(limit.Hard, ceiling))
            _ = SetLimit(Resource, limit with { Soft = Math.Min(limit.Hard, ceiling) });
    }

    /// <summary>Returns the soft limit, or the ceiling if that is lower or the limit is unknown.</summary>
    public static long Read(int ceiling) =>
        GetLimit(Resource, out var limit) == 0 ? (long)Math.Min(limit.Soft, (ulong)ceiling) : ceiling;

    [LibraryImport("libc", EntryPoint = "getrlimit")]
    private static partial int GetLimit(int resource, out Limit limit);

    [LibraryImport("libc", EntryPoint = "setrlimit")]
    private static partial int SetLimit(int resource, in Limit limit);

    /// <summary>struct rlimit.</summary>
    [StructLayout(LayoutKind.Sequential)]
    private record struct Limit(ulong Soft, ulong Hard);
}
