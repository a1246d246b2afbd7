namespace KvStore.Storage.FileSystem;

/// <summary>Chooses the file system implementation for the current platform.</summary>
public static class FileSystems
{
    /// <summary>Returns the libc implementation on 64-bit Linux, and the .NET implementation on Windows.</summary>
    /// <exception cref="PlatformNotSupportedException">The platform is neither of these, so failed syncs would not be
    /// reported (docs/internals/decisions/files.md).</exception>
    public static IFileSystem ForThisPlatform()
    {
        if (OperatingSystem.IsLinux() && Environment.Is64BitProcess) return new PosixFileSystem();
        if (OperatingSystem.IsWindows()) return new ManagedFileSystem();
        throw new PlatformNotSupportedException(
            "KvStore can store data only on 64-bit Linux and on Windows, because .NET does not report a failed fsync "
            + "on other platforms. Use the container image.");
    }
}
