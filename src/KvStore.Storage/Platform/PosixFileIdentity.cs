using System.Runtime.Versioning;

namespace KvStore.Storage.Platform;

/// <summary>Identifies a file by its device and its inode number.</summary>
[SupportedOSPlatform("linux")]
internal sealed class PosixFileIdentity(string path, LibcHandle handle) : FileIdentity
{
    /// <summary>Set if the C library has no statx.</summary>
    private static volatile bool _isUnsupported;

    protected override UInt128? MarkOfHandle()
    {
        if (_isUnsupported) return null;

        try
        {
            return MarkOf(Libc.FileStatus(handle, "", Libc.EmptyPath, Libc.StatusInode, out var status), status);
        }
        catch (EntryPointNotFoundException)
        {
            _isUnsupported = true;
            return null;
        }
    }

    protected override UInt128? MarkOfPath() =>
        MarkOf(Libc.FileStatus(Libc.WorkingDirectory, path, flags: 0, Libc.StatusInode, out var status), status);

    private static UInt128? MarkOf(int result, in Libc.StatX status) =>
        result == 0 && (status.Fields & Libc.StatusInode) != 0 ? new UInt128(status.Device, status.Inode) : null;
}
