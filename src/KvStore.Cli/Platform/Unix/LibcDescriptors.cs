using System.Runtime.InteropServices;
using System.Runtime.Versioning;

namespace KvStore.Cli.Platform.Unix;

/// <summary>The libc functions for file descriptors.</summary>
[UnsupportedOSPlatform("windows")]
internal static class LibcDescriptors
{
    public const int ErrorInterrupted = 4;
    public const int ErrorBrokenPipe = 32;
    /// <summary>
    /// POLLERR | POLLHUP, which poll reports even if not requested when the reader closes a pipe or socket.
    /// </summary>
    public const short ReaderGone = 0x8 | 0x10;
    public const short Writable = 0x4;
    private const int GetFlags = 1, CloseOnExec = 1, FromCurrentPosition = 1;

    [StructLayout(LayoutKind.Sequential)]
    public struct PollDescriptor
    {
        public int Descriptor;
        public short Events;
        public short Returned;
    }

    [DllImport("libc", EntryPoint = "write", SetLastError = true)]
    public static extern nint Write(int descriptor, ref byte bytes, nint count);

    [DllImport("libc", EntryPoint = "poll", SetLastError = true)]
    public static extern int Poll(ref PollDescriptor polled, nuint count, int milliseconds);

    /// <summary>
    /// Returns whether the descriptor was inherited from the parent process. Descriptors that this process opened have
    /// the close-on-exec flag, and inherited descriptors do not.
    /// </summary>
    public static bool WasGiven(int descriptor) =>
        Control(descriptor, GetFlags) is var flags && flags >= 0 && (flags & CloseOnExec) == 0;

    /// <summary>Returns whether an inherited descriptor is a pipe or a socket, and not a file or a terminal.</summary>
    public static bool IsPipe(int descriptor) =>
        WasGiven(descriptor) && IsTerminal(descriptor) == 0 && Seek(descriptor, 0, FromCurrentPosition) < 0;

    [DllImport("libc", EntryPoint = "isatty")]
    private static extern int IsTerminal(int descriptor);

    [DllImport("libc", EntryPoint = "lseek")]
    private static extern long Seek(int descriptor, long offset, int origin);

    [DllImport("libc", EntryPoint = "fcntl", SetLastError = true)]
    private static extern int Control(int descriptor, int command);
}
