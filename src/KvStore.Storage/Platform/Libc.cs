using System.Runtime.InteropServices;
using System.Runtime.Versioning;

namespace KvStore.Storage.Platform;

/// <summary>
/// The system calls of 64-bit Linux that durability needs, as libc exports them. Every caller checks every result.
/// </summary>
[SupportedOSPlatform("linux")]
internal static partial class Libc
{
    public const int OpenReadOnly = 0x0;
    public const int OpenWriteOnly = 0x1;
    public const int OpenReadWrite = 0x2;
    public const int OpenCreate = 0x40;
    public const int OpenExclusive = 0x80;
    public const int OpenCloseOnExec = 0x80000;

    public const int ErrorNoEntry = 2;
    public const int ErrorInterrupted = 4;
    public const int ErrorTryAgain = 11;
    public const int ErrorExists = 17;
    public const int ErrorNotDirectory = 20;
    public const int ErrorInvalid = 22;
    public const int ErrorNoSpace = 28;
    public const int ErrorNotSupported = 95;
    public const int ErrorQuota = 122;

    public const int LockExclusiveNonBlocking = 2 | 4;
    /// <summary>F_SETFL.</summary>
    public const int SetStatusFlags = 4;
    /// <summary>F_SETLEASE with F_WRLCK or F_UNLCK; F_SETSIG with SIGURG.</summary>
    public const int SetLease = 1024, LeaseWrite = 1, LeaseNone = 2, SetSignal = 10, SignalUrgent = 23;
    /// <summary>AT_EMPTY_PATH, AT_FDCWD, STATX_NLINK and STATX_INO.</summary>
    public const int EmptyPath = 0x1000, WorkingDirectory = -100, StatusLinks = 4, StatusInode = 0x100;
    public const int SeekEnd = 2;
    /// <summary>POSIX_FADV_WILLNEED.</summary>
    public const int AdviseWillNeed = 3;
    /// <summary>PROT_READ and PROT_WRITE; MAP_PRIVATE and MAP_ANONYMOUS; MADV_HUGEPAGE; MADV_DONTNEED.</summary>
    public const int MemoryReadWrite = 1 | 2, MemoryPrivate = 0x2 | 0x20, AdviseHugePage = 14, AdviseNotNeeded = 4;
    /// <summary>RWF_NOWAIT.</summary>
    public const int ReadWithoutWaiting = 8;

    /// <summary>O_DIRECT. Its value, like that of O_DIRECTORY, depends on the CPU architecture.</summary>
    public static readonly int OpenDirect =
        RuntimeInformation.ProcessArchitecture is Architecture.Arm64 or Architecture.Arm ? 0x10000 : 0x4000;
    public static readonly int OpenDirectory =
        RuntimeInformation.ProcessArchitecture is Architecture.Arm64 or Architecture.Arm ? 0x4000 : 0x10000;
    public static readonly int OpenNoFollow =
        RuntimeInformation.ProcessArchitecture is Architecture.Arm64 or Architecture.Arm ? 0x8000 : 0x20000;

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int OpenDescriptor(string path, int flags, int mode);

    /// <summary>
    /// Opens a file. The result of open(2) is marshalled as a C int and then wrapped, because the failure value -1
    /// would not be preserved if it were marshalled directly into a pointer-sized handle.
    /// </summary>
    public static LibcHandle Open(string path, int flags, int mode) => new(OpenDescriptor(path, flags, mode));

    [LibraryImport("libc", EntryPoint = "close", SetLastError = true)]
    public static partial int Close(int descriptor);

    [LibraryImport("libc", EntryPoint = "pread", SetLastError = true)]
    public static unsafe partial nint ReadAt(LibcHandle file, byte* buffer, nint count, long offset);

    /// <exception cref="EntryPointNotFoundException">The C library lacks preadv2, as musl does before
    /// 1.2.5.</exception>
    [LibraryImport("libc", EntryPoint = "preadv2", SetLastError = true)]
    public static unsafe partial nint ReadAt(LibcHandle file, in Buffer buffers, int count, long offset, int flags);

    [LibraryImport("libc", EntryPoint = "pwrite", SetLastError = true)]
    public static unsafe partial nint WriteAt(LibcHandle file, byte* data, nint count, long offset);

    /// <summary>Returns the error number instead of setting errno.</summary>
    [LibraryImport("libc", EntryPoint = "posix_fadvise")]
    public static partial int Advise(LibcHandle file, long offset, long length, int advice);

    [LibraryImport("libc", EntryPoint = "fdatasync", SetLastError = true)]
    public static partial int SyncContent(LibcHandle file);

    [LibraryImport("libc", EntryPoint = "fsync", SetLastError = true)]
    public static partial int Sync(LibcHandle file);

    [LibraryImport("libc", EntryPoint = "fallocate", SetLastError = true)]
    public static partial int Allocate(LibcHandle file, int mode, long offset, long length);

    [LibraryImport("libc", EntryPoint = "ftruncate", SetLastError = true)]
    public static partial int Truncate(LibcHandle file, long length);

    [LibraryImport("libc", EntryPoint = "lseek", SetLastError = true)]
    public static partial long Seek(LibcHandle file, long offset, int origin);

    [LibraryImport("libc", EntryPoint = "fcntl", SetLastError = true)]
    public static partial int Control(LibcHandle file, int command, nint argument);

    [LibraryImport("libc", EntryPoint = "flock", SetLastError = true)]
    public static partial int Lock(LibcHandle file, int operation);

    [LibraryImport("libc", EntryPoint = "rename", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int Rename(string from, string to);

    [LibraryImport("libc", EntryPoint = "unlink", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int Unlink(string path);

    [LibraryImport("libc", EntryPoint = "mkdir", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int MakeDirectory(string path, int mode);

    [LibraryImport("libc", EntryPoint = "rmdir", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int RemoveDirectory(string path);

    [LibraryImport("libc", EntryPoint = "access", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int Access(string path, int mode);

    [LibraryImport("libc", EntryPoint = "statvfs", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int FileSystemStatus(string path, out StatVfs status);

    [LibraryImport("libc", EntryPoint = "fstatvfs", SetLastError = true)]
    public static partial int FileSystemStatus(LibcHandle file, out StatVfs status);

    /// <exception cref="EntryPointNotFoundException">The C library lacks statx, as glibc does before 2.28 and musl
    /// before 1.2.5.</exception>
    [LibraryImport("libc", EntryPoint = "statx", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int FileStatus(LibcHandle file, string path, int flags, int fields, out StatX status);

    /// <inheritdoc cref="FileStatus(LibcHandle, string, int, int, out StatX)"/>
    [LibraryImport("libc", EntryPoint = "statx", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    public static partial int FileStatus(int directory, string path, int flags, int fields, out StatX status);

    /// <summary>Returns -1 on failure.</summary>
    [LibraryImport("libc", EntryPoint = "mmap", SetLastError = true)]
    public static partial nint MapMemory(nint address, nint length, int protection, int flags, int file, long offset);

    [LibraryImport("libc", EntryPoint = "munmap", SetLastError = true)]
    public static partial int UnmapMemory(nint address, nint length);

    [LibraryImport("libc", EntryPoint = "madvise", SetLastError = true)]
    public static partial int AdviseMemory(nint address, nint length, int advice);

    /// <summary>struct iovec.</summary>
    [StructLayout(LayoutKind.Sequential)]
    public unsafe struct Buffer
    {
        public byte* Start;
        public nint Length;
    }

    /// <summary>
    /// struct statvfs of 64-bit Linux. It has 112 bytes in glibc and musl, and is padded here for safety.
    /// </summary>
    [StructLayout(LayoutKind.Explicit, Size = 256)]
    public struct StatVfs
    {
        [FieldOffset(8)] public ulong FragmentBytes;
        [FieldOffset(32)] public ulong FragmentsAvailable;
    }

    /// <summary>struct statx, whose layout is the same on every architecture.</summary>
    [StructLayout(LayoutKind.Explicit, Size = 256)]
    public struct StatX
    {
        [FieldOffset(0)] public uint Fields;
        [FieldOffset(16)] public uint Links;
        [FieldOffset(32)] public ulong Inode;
        /// <summary>The major and the minor number of the device.</summary>
        [FieldOffset(136)] public ulong Device;
    }
}
