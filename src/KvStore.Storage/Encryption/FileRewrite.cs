using KvStore.Storage.FileSystem;

namespace KvStore.Storage.Encryption;

/// <summary>
/// Copies an <see cref="OutdatedFile"/> with the current key while the node keeps writing to it. The file is copied
/// piece by piece, and then the pieces that were written meanwhile are copied again. Writes wait only for the pieces
/// that changed during that second pass, and for the replacement.
/// </summary>
internal sealed class FileRewrite(StoredFiles files, OutdatedFile file, DataKey current, int pieceBytes) : IDisposable
{
    private const int ConcurrentPasses = 2;

    /// <summary>The numbers of the pieces that the copy lacks. Guarded by the file's lock.</summary>
    private readonly SortedSet<long> _missing = [];
    private IFile? _source, _copy;

    /// <summary>Creates the copy, and starts to track the writes.</summary>
    public void Begin()
    {
        lock (file.Writing)
        {
            file.Rewrite = this;
            _source = files.Open(file.Name, file.Key, FileOpen.ReadOnly);
            _copy = files.Wrap(files.Disk.Open(files.CopyPathOf(file.Name), FileOpen.OpenOrCreate), file.Name, current);
            _copy.Truncate(0);
            Invalidate(0, _source.Length);
        }
    }

    public void Invalidate(long from, long to)
    {
        for (var piece = from / pieceBytes; piece * pieceBytes < to; piece++) _missing.Add(piece);
    }

    /// <summary>Copies one piece per step, and returns its size.</summary>
    public IEnumerable<int> CopyConcurrently()
    {
        for (var pass = 0; pass < ConcurrentPasses; pass++)
        {
            long[] pieces;
            lock (file.Writing) pieces = [.. _missing];
            foreach (var piece in pieces)
            {
                // A write that runs during the copying marks the piece as missing again when it has finished.
                lock (file.Writing)
                {
                    if (file.Rewrite != this) yield break;
                    _missing.Remove(piece);
                }

                var count = Copy(piece);
                // Syncing the whole file at once would delay the syncs of the WAL for much longer.
                _copy!.Sync();
                yield return count;
            }
        }
    }

    /// <summary>Completes the copy and replaces the file with it, unless the rewrite was cancelled.</summary>
    public void Finish()
    {
        lock (file.Writing)
        {
            if (file.Rewrite != this) return;
            foreach (var piece in _missing) Copy(piece);
            _copy!.Truncate(_source!.Length);
            _copy.Sync();
            Dispose();
            file.Replace(files.CopyPathOf(file.Name), current);
        }
    }

    public void Dispose()
    {
        _source?.Dispose();
        _copy?.Dispose();
    }

    private int Copy(long piece)
    {
        var buffer = BufferPool.Rent(pieceBytes);
        try
        {
            var count = _source!.ReadAt(buffer.AsSpan(0, pieceBytes), piece * pieceBytes);
            _copy!.WriteAt(buffer.AsSpan(0, count), piece * pieceBytes);
            return count;
        }
        finally
        {
            BufferPool.Return(buffer);
        }
    }
}
