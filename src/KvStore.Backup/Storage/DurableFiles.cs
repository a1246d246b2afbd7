using System.Runtime.InteropServices;

namespace KvStore.Backup.Storage;

/// <summary>Creates private files and makes them durable. .NET would ignore a failed fsync.</summary>
internal static class DurableFiles
{
    private const int ReadOnly = 0;
    private const UnixFileMode OwnerReadWrite = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    /// <summary>Opens a file exclusively. A new file is readable only by its owner (0600).</summary>
    public static FileStream OpenPrivate(string path, FileMode mode, FileOptions flags = FileOptions.None)
    {
        var options = new FileStreamOptions
        {
            Mode = mode, Access = FileAccess.ReadWrite, Share = FileShare.None, BufferSize = 0, Options = flags,
        };
        if (!OperatingSystem.IsWindows()) options.UnixCreateMode = OwnerReadWrite;
        return new FileStream(path, options);
    }

    /// <exception cref="IOException">The file is not durable.</exception>
    public static void Sync(FileStream file)
    {
        file.Flush();
        Require(Fsync((int)file.SafeFileHandle.DangerousGetHandle()), file.Name);
    }

    /// <summary>Durably creates a directory and its missing parents, accessible only to their owner (0700).</summary>
    /// <exception cref="IOException">The change is not durable.</exception>
    public static void CreateFolder(string folder)
    {
        if (Directory.Exists(folder)) return;
        var above = Path.GetDirectoryName(Path.GetFullPath(folder))!;
        CreateFolder(above);
        if (OperatingSystem.IsWindows()) Directory.CreateDirectory(folder);
        else Directory.CreateDirectory(folder, OwnerReadWrite | UnixFileMode.UserExecute);
        SyncFolder(above);
    }

    /// <summary>Makes the entries of a directory durable.</summary>
    /// <exception cref="IOException">The change is not durable.</exception>
    public static void SyncFolder(string folder)
    {
        var descriptor = Open(folder, ReadOnly);
        Require(descriptor, folder);
        try
        {
            Require(Fsync(descriptor), folder);
        }
        finally
        {
            _ = Close(descriptor);
        }
    }

    private static void Require(int result, string path)
    {
        if (result < 0)
            throw new IOException($"fsync of {path} failed: {Marshal.GetPInvokeErrorMessage(
                Marshal.GetLastPInvokeError())}");
    }

    [DllImport("libc", EntryPoint = "open", SetLastError = true)]
    private static extern int Open([MarshalAs(UnmanagedType.LPUTF8Str)] string path, int flags);

    [DllImport("libc", EntryPoint = "fsync", SetLastError = true)]
    private static extern int Fsync(int descriptor);

    [DllImport("libc", EntryPoint = "close", SetLastError = true)]
    private static extern int Close(int descriptor);
}
