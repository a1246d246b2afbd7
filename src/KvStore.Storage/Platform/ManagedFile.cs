using KvStore.Storage.FileSystem;
using Microsoft.Win32.SafeHandles;

namespace KvStore.Storage.Platform;

/// <summary>A file that is accessed through .NET's file APIs.</summary>
internal sealed class ManagedFile(string path, FileStream stream) : IFile
{
    private const int ZeroChunkBytes = 1 << 20;

    private readonly SafeFileHandle _handle = stream.SafeFileHandle;
    private readonly FileIdentity _identity = new ManagedFileIdentity(path, stream.SafeFileHandle).Calibrate();

    public string Path => path;

    public bool IsReplaced => _identity.IsReplaced;

    public long Length => ManagedFileSystem.Try("length", path, () => RandomAccess.GetLength(_handle));

    public int ReadAt(Span<byte> buffer, long offset)
    {
        int done = 0;
        while (done < buffer.Length)
        {
            int count = RandomAccess.Read(_handle, buffer[done..], offset + done);
            if (count == 0) break;
            done += count;
        }
        return done;
    }

    public void WriteAt(ReadOnlySpan<byte> data, long offset)
    {
        try
        {
            RandomAccess.Write(_handle, data, offset);
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw ManagedFileSystem.Describe(failure, "write", path);
        }
    }

    public void Sync() => ManagedFileSystem.Try("sync", path, () =>
    {
        using var wait = DiskWait.Begin();
#pragma warning disable RS0030 // The call hides failures outside Windows, which is acceptable for development.
        RandomAccess.FlushToDisk(_handle);
#pragma warning restore RS0030
    });

    /// <summary>Writes zeros, because SetLength alone does not reserve disk space.</summary>
    public void Allocate(long length)
    {
        byte[] zeros = new byte[ZeroChunkBytes];
        for (long offset = Length; offset < length; offset += ZeroChunkBytes)
            WriteAt(zeros.AsSpan(0, (int)Math.Min(ZeroChunkBytes, length - offset)), offset);
    }

    public void Truncate(long length) =>
        ManagedFileSystem.Try("truncate", path, () => RandomAccess.SetLength(_handle, length));

    public void Dispose() => stream.Dispose();
}
