using System.Runtime.InteropServices;

namespace KvStore.Server.Hosting;

/// <summary>
/// Sets the nice value of individual threads on Linux, where .NET's thread priorities have no effect.
/// </summary>
internal static partial class ThreadPriorities
{
    private const int ProcessOrThread = 0, Caller = 0;

    /// <summary>
    /// Under contention, a thread with this nice value gets a tenth of the CPU time of a normal thread. Otherwise it
    /// runs at full speed.
    /// </summary>
    private const int Nicer = 10;

    /// <summary>
    /// Lowers the priority of the calling thread permanently. This needs no privilege. The result is ignored, because a
    /// failure would only leave the thread at normal priority.
    /// </summary>
    public static void GiveWay()
    {
        if (OperatingSystem.IsLinux()) SetPriority(ProcessOrThread, Caller, Nicer);
    }

    [LibraryImport("libc", EntryPoint = "setpriority")]
    private static partial int SetPriority(int which, int who, int priority);
}
