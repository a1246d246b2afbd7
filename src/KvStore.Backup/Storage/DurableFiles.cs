using System.Runtime.InteropServices;

namespace KvStore.Backup.Storage;

/// <summary>Brings files to the disk. The runtime's own way says nothing when that fails.</summary>
internal static class DurableFiles
{
    private const int ReadOnly = 0;

    /// <exception cref="IOException">It is not on the disk.</exception>
    public static void Sync(FileStream file)
    {
        file.Flush();
        Require(Fsync((int)file.SafeFileHandle.DangerousGetHandle()), file.Name);
    }

    /// <summary>Makes a folder and those above it, which stay when the machine loses its power.</summary>
    /// <exception cref="IOException">They may not.</exception>
    public static void CreateFolder(string folder)
    {
        if (Directory.Exists(folder)) return;
        var above = Path.GetDirectoryName(Path.GetFullPath(folder))!;
        CreateFolder(above);
        Directory.CreateDirectory(folder);
        SyncFolder(above);
    }

    /// <summary>The names in a folder stay as they are when the machine loses its power.</summary>
    /// <exception cref="IOException">They may not.</exception>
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
            throw new IOException($"{path} does not reach the disk: {Marshal.GetPInvokeErrorMessage(
                Marshal.GetLastPInvokeError())}");
    }

    [DllImport("libc", EntryPoint = "open", SetLastError = true)]
    private static extern int Open([MarshalAs(UnmanagedType.LPUTF8Str)] string path, int flags);

    [DllImport("libc", EntryPoint = "fsync", SetLastError = true)]
    private static extern int Fsync(int descriptor);

    [DllImport("libc", EntryPoint = "close", SetLastError = true)]
    private static extern int Close(int descriptor);
}
