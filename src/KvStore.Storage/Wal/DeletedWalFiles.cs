using KvStore.Storage.Encryption;
using KvStore.Storage.FileSystem;

namespace KvStore.Storage.Wal;

/// <summary>
/// Restores the files of an open WAL that were deleted from outside, or replaced with copies. Such a file stays
/// readable and writable while it is open, so no write fails, but its content would be lost when the node stops. Only
/// the WAL writer may use this class.
/// </summary>
public sealed class DeletedWalFiles
{
    private const int CopyBytes = 1 << 20;

    private readonly IFileSystem _fileSystem;
    private readonly SegmentSet _segments;
    private readonly VoteFile _votes;
    private readonly Lock _gate;

    internal DeletedWalFiles(IFileSystem fileSystem, SegmentSet segments, VoteFile votes, Lock gate)
    {
        _fileSystem = fileSystem;
        _segments = segments;
        _votes = votes;
        _gate = gate;
    }

    /// <summary>
    /// Whether a copy has taken the place of the directory. This is cheap enough for every batch, because it examines
    /// only the votes file, which every copy contains and which is restored last.
    /// </summary>
    public bool IsDirectoryReplaced => _votes.IsReplaced;

    /// <summary>Returns the paths of the files that recovery needs and would not find.</summary>
    public IReadOnlyList<string> Find()
    {
        List<string> paths = [.. _segments.FindDeleted().Select(segment => segment.File.Path)];
        if (AreVotesDeleted) paths.Add(VotesPath);
        return paths;
    }

    /// <summary>Writes the deleted files again.</summary>
    /// <returns>Null, or the reason why a copy could not be written. The WAL then keeps its open files.</returns>
    /// <exception cref="IOException">The WAL could not switch to a copy, and must not be written again.</exception>
    public IOException? Restore()
    {
        List<SegmentFile> deleted;
        bool areVotesDeleted;
        try
        {
            _fileSystem.CreateDirectory(_segments.Directory);
            deleted = _segments.FindDeleted();
            areVotesDeleted = AreVotesDeleted;
        }
        catch (IOException obstacle)
        {
            return obstacle;
        }

        // The newest segment comes first. After a crash in between, recovery then reports the missing segments, and
        // does not mistake the older ones for a complete log.
        foreach (SegmentFile segment in deleted)
            if (Restore(segment) is { } obstacle) return obstacle;

        return areVotesDeleted ? UnlessDiskIsFull(_votes.Rewrite) : null;
    }

    private string VotesPath => VoteFile.PathIn(_segments.Directory);

    private bool AreVotesDeleted => !_fileSystem.FileExists(VotesPath) || _votes.IsReplaced;

    private static DiskFullException? UnlessDiskIsFull(Action write)
    {
        try
        {
            write();
            return null;
        }
        catch (DiskFullException full)
        {
            return full;
        }
    }

    private IOException? Restore(SegmentFile segment)
    {
        string path = segment.File.Path;
        string incomplete = path + ".new";
        try
        {
            Copy(segment, incomplete);
            _fileSystem.Rename(incomplete, path);
        }
        catch (IOException obstacle) when (obstacle is not ReplacementFailedException)
        {
            if (_fileSystem.FileExists(incomplete)) _fileSystem.DeleteFile(incomplete);
            return obstacle;
        }

        _fileSystem.SyncDirectory(_segments.Directory);

        IFile copy = _fileSystem.Open(path, FileOpen.OpenExisting);
        lock (_gate) segment.Replace(copy);
        return null;
    }

    private void Copy(SegmentFile segment, string path)
    {
        using IFile copy = _fileSystem.Open(path, FileOpen.CreateNew);
        copy.Allocate(segment.Length);

        using ReadBuffer buffer = new();
        for (long offset = 0; offset < segment.SyncedBytes; offset += CopyBytes)
        {
            Span<byte> part = buffer.Take(Math.Min(CopyBytes, segment.SyncedBytes - offset));
            if (segment.File.ReadAt(part, offset) < part.Length)
                throw new IOException($"'{segment.File.Path}' was deleted and truncated, so it cannot be restored");
            copy.WriteAt(part, offset);
        }

        copy.Sync();
    }
}
