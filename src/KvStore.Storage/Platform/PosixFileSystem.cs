using System.Runtime.InteropServices;
using System.Runtime.Versioning;
using KvStore.Storage.FileSystem;

namespace KvStore.Storage.Platform;

/// <summary>
/// The file system for 64-bit Linux, which calls libc and checks every result. .NET's file APIs ignore a failed fsync,
/// cannot sync a directory and do not reserve space (docs/internals/decisions/files.md).
/// </summary>
[SupportedOSPlatform("linux")]
public sealed class PosixFileSystem : IFileSystem
{
    private const int FileMode = 0x180; // 0600
    private const int DirectoryMode = 0x1C0; // 0700

    internal GradualDeletion Deletion { get; init; } = GradualDeletion.Shared;

    public IFile Open(string path, FileOpen mode)
    {
        int flags = mode switch
        {
            FileOpen.OpenExisting => Libc.OpenReadWrite,
            FileOpen.CreateNew => Libc.OpenReadWrite | Libc.OpenCreate | Libc.OpenExclusive,
            FileOpen.OpenOrCreate => Libc.OpenReadWrite | Libc.OpenCreate,
            FileOpen.ReadOnly => Libc.OpenReadOnly,
            _ => throw new ArgumentOutOfRangeException(nameof(mode), mode, "unknown file open mode"),
        };

        LibcHandle handle = OpenHandle(path, flags);
        return new PosixFile(path, handle, new PosixFileIdentity(path, handle).Calibrate());
    }

    public bool FileExists(string path)
    {
        if (Libc.Access(path, 0) == 0) return !DirectoryExists(path);
        int error = Marshal.GetLastPInvokeError();
        return error is Libc.ErrorNoEntry or Libc.ErrorNotDirectory ? false : throw LibcError.Of(error, "access", path);
    }

    public bool DirectoryExists(string path)
    {
        using LibcHandle handle = Libc.Open(path, Libc.OpenReadOnly | Libc.OpenDirectory | Libc.OpenCloseOnExec, 0);
        if (!handle.IsInvalid) return true;
        int error = Marshal.GetLastPInvokeError();
        return error is Libc.ErrorNoEntry or Libc.ErrorNotDirectory ? false : throw LibcError.Of(error, "open", path);
    }

    public void CreateDirectory(string path)
    {
        if (DirectoryExists(path)) return;
        string parent = ParentOf(path);
        CreateDirectory(parent);
        if (Libc.MakeDirectory(path, DirectoryMode) != 0 && Marshal.GetLastPInvokeError() != Libc.ErrorExists)
            throw LibcError.Last("mkdir", path);
        SyncDirectory(parent);
    }

    public IReadOnlyList<string> List(string path)
    {
        try
        {
            string[] names = [.. Directory.EnumerateFileSystemEntries(path).Select(entry => Path.GetFileName(entry))];
            Array.Sort(names, StringComparer.Ordinal);
            return names;
        }
        catch (UnauthorizedAccessException refused)
        {
            throw new IOException($"listing of '{path}' failed: {refused.Message}", refused);
        }
    }

    public void DeleteFile(string path)
    {
        // Open the file before unlinking it, so that its space stays allocated and can be freed gradually. If it cannot
        // be opened, the unlink frees all of its space at once.
        LibcHandle file = Libc.Open(path, Libc.OpenReadWrite | Libc.OpenNoFollow | Libc.OpenCloseOnExec, 0);
        if (Libc.Unlink(path) != 0)
            using (file) throw LibcError.Last("unlink", path);
        Deletion.Release(file);
    }

    public void DeleteDirectory(string path)
    {
        foreach (string name in List(path))
        {
            string child = $"{path}/{name}";
            if (IsDirectoryItself(child)) DeleteDirectory(child);
            else DeleteFile(child);
        }
        if (Libc.RemoveDirectory(path) != 0) throw LibcError.Last("rmdir", path);
    }

    public void Rename(string from, string to)
    {
        if (Libc.Rename(from, to) != 0) throw LibcError.Last("rename", $"{from}' to '{to}");
    }

    public void SyncDirectory(string path)
    {
        using LibcHandle directory = OpenHandle(path, Libc.OpenReadOnly | Libc.OpenDirectory);
        if (Libc.Sync(directory) != 0) throw LibcError.Last("fsync", path);
    }

    public long AvailableBytes(string path)
    {
        if (Libc.FileSystemStatus(path, out Libc.StatVfs status) != 0) throw LibcError.Last("statvfs", path);
        return (long)UInt128.Min((ulong)long.MaxValue, (UInt128)status.FragmentBytes * status.FragmentsAvailable);
    }

    public IDisposable? TryLock(string path)
    {
        LibcHandle handle = OpenHandle(path, Libc.OpenReadWrite | Libc.OpenCreate);
        while (Libc.Lock(handle, Libc.LockExclusiveNonBlocking) != 0)
        {
            int error = Marshal.GetLastPInvokeError();
            if (error == Libc.ErrorInterrupted) continue;
            handle.Dispose();
            return error == Libc.ErrorTryAgain ? null : throw LibcError.Of(error, "flock", path);
        }
        return handle;
    }

    /// <summary>
    /// Whether the path is a directory and not a symbolic link to one. This keeps a recursive delete inside its tree.
    /// </summary>
    private static bool IsDirectoryItself(string path)
    {
        using LibcHandle handle =
            Libc.Open(path, Libc.OpenReadOnly | Libc.OpenDirectory | Libc.OpenNoFollow | Libc.OpenCloseOnExec, 0);
        return !handle.IsInvalid;
    }

    private static LibcHandle OpenHandle(string path, int flags)
    {
        while (true)
        {
            LibcHandle handle = Libc.Open(path, flags | Libc.OpenCloseOnExec, FileMode);
            if (!handle.IsInvalid) return handle;
            int error = Marshal.GetLastPInvokeError();
            handle.Dispose();
            if (error != Libc.ErrorInterrupted) throw LibcError.Of(error, "open", path);
        }
    }

    private static string ParentOf(string path)
    {
        string trimmed = path.TrimEnd('/');
        int slash = trimmed.LastIndexOf('/');
        return slash switch { < 0 => ".", 0 => "/", _ => trimmed[..slash] };
    }
}
