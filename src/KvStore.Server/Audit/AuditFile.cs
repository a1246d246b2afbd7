namespace KvStore.Server.Audit;

/// <summary>
/// A file of lines that only its owner reads. When it is full it takes the place of its predecessor, NAME.1. A line is
/// with the operating system when <see cref="Append"/> returns; it is not synced. Thread-safe.
/// </summary>
internal sealed class AuditFile(string path, long bytesMax) : IDisposable
{
    private const byte LineEnd = (byte)'\n';
    private readonly Lock _lock = new();
    /// <summary>Guarded by _lock. Null after a failure: the next line opens the file anew.</summary>
    private FileStream? _stream;
    /// <summary>Guarded by _lock. A full disk or a power cut tore the last line; it must not spoil the next.</summary>
    private bool _isTorn;

    /// <summary>Opens the file and writes nothing, so that a full disk is no obstacle.</summary>
    /// <exception cref="IOException">It cannot be opened.</exception>
    /// <exception cref="UnauthorizedAccessException">The same.</exception>
    public void Prepare()
    {
        lock (_lock) Open();
    }

    /// <exception cref="IOException">It is not written, or only in part.</exception>
    /// <exception cref="UnauthorizedAccessException">The same.</exception>
    public void Append(ReadOnlySpan<byte> line)
    {
        lock (_lock)
        {
            try
            {
                if (_stream is null) Open();
                if (_stream!.Position > 0 && _stream.Position + line.Length > bytesMax)
                {
                    Close();
                    if (File.Exists(path)) File.Move(path, path + ".1", overwrite: true);
                    Open();
                }

                if (_isTorn) _stream.WriteByte(LineEnd);
                _isTorn = false;
                _stream.Write(line);
            }
            catch
            {
                Close();
                throw;
            }
        }
    }

    public void Dispose()
    {
        lock (_lock) Close();
    }

    private void Open()
    {
        var options = new FileStreamOptions
        {
            Mode = FileMode.OpenOrCreate, Access = FileAccess.ReadWrite, Share = FileShare.Read, BufferSize = 0,
        };
        if (!OperatingSystem.IsWindows()) options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        _stream = new FileStream(path, options);
        _stream.Position = Math.Max(0, _stream.Length - 1);
        _isTorn = _stream.ReadByte() is not (-1 or LineEnd);
    }

    private void Close()
    {
        _stream?.Dispose();
        _stream = null;
    }
}
