namespace KvStore.Storage.FileSystem;

/// <summary>Chooses the file system of the machine that the process runs on.</summary>
public static class FileSystems
{
    /// <summary>libc on 64-bit Linux, the managed calls on Windows.</summary>
    /// <exception cref="PlatformNotSupportedException">Another system: its failing syncs would go unseen
    /// (docs/internals/decisions/files.md).</exception>
    public static IFileSystem ForThisPlatform()
    {
        if (OperatingSystem.IsLinux() && Environment.Is64BitProcess) return new PosixFileSystem();
        if (OperatingSystem.IsWindows()) return new ManagedFileSystem();
        throw new PlatformNotSupportedException(
            "KvStore can store data only on 64-bit Linux and on Windows, because .NET does not report a failed fsync "
            + "on other platforms. Use the container image.");
    }
}
