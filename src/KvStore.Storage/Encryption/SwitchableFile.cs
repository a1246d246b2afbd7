using KvStore.Storage.FileSystem;

namespace KvStore.Storage.Encryption;

/// <summary>
/// A handle of an <see cref="OutdatedFile"/>, which moves to the rewritten file. A read or sync that finds the old file
/// closed is repeated on the new one.
/// </summary>
internal sealed class SwitchableFile(OutdatedFile owner, IFile file, FileOpen mode) : IFile
{
    private volatile IFile _file = file;

    private delegate T Access<T>(IFile file, Span<byte> buffer, long offset);

    private delegate void Change(IFile file, ReadOnlySpan<byte> data, long offset);

    public FileOpen ReopenMode => mode == FileOpen.ReadOnly ? mode : FileOpen.OpenExisting;

    public string Path => _file.Path;

    public bool IsReplaced => _file.IsReplaced;

    public long Length => Run(static (file, _, _) => file.Length, [], 0);

    public int ReadAt(Span<byte> buffer, long offset) =>
        Run(static (file, into, at) => file.ReadAt(into, at), buffer, offset);

    public bool TryReadWithoutWaiting(Span<byte> buffer, long offset) =>
        Run(static (file, into, at) => file.TryReadWithoutWaiting(into, at), buffer, offset);

    public int ReadUncachedAt(Span<byte> buffer, long offset) =>
        Run(static (file, into, at) => file.ReadUncachedAt(into, at), buffer, offset);

    public void Sync() => Run(static (file, _, _) =>
    {
        file.Sync();
        return true;
    }, [], 0);

    public void WriteAt(ReadOnlySpan<byte> data, long offset) =>
        Write(static (file, bytes, at) => file.WriteAt(bytes, at), data, offset);

    public void WriteDirectAt(ReadOnlySpan<byte> data, long offset) =>
        Write(static (file, bytes, at) => file.WriteDirectAt(bytes, at), data, offset);

    public void Allocate(long length) => Write(static (file, _, end) => file.Allocate(end), [], length);

    public void Truncate(long length) => Write(static (file, _, end) => file.Truncate(end), [], length);

    public void SwitchTo(IFile rewritten)
    {
        var old = _file;
        _file = rewritten;
        old.Dispose();
    }

    public void Dispose()
    {
        lock (owner.Writing)
        {
            owner.Closed(this);
            _file.Dispose();
        }
    }

    private T Run<T>(Access<T> access, Span<byte> buffer, long offset)
    {
        var used = _file;
        try
        {
            return access(used, buffer, offset);
        }
        catch (ObjectDisposedException) when (used != _file)
        {
            return access(_file, buffer, offset);
        }
    }

    private void Write(Change change, ReadOnlySpan<byte> data, long offset)
    {
        lock (owner.Writing)
        {
            owner.ThrowIfFailed();
            try
            {
                change(_file, data, offset);
            }
            finally
            {
                // A write that fails may have stored a part of its data. A new length affects all bytes up to the old.
                if (!owner.IsGone)
                    owner.Changed(Math.Min(offset, owner.Length), data.IsEmpty ? Math.Max(offset, owner.Length)
                        : offset + data.Length, _file.Length);
            }
        }
    }
}
