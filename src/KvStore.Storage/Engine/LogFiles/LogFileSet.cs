using System.Globalization;
using KvStore.Raft;
using KvStore.Storage.Engine.Pages;
using KvStore.Storage.FileSystem;
using KvStore.Storage.Scrubbing;

namespace KvStore.Storage.Engine.LogFiles;

/// <summary>
/// The numbered files of one record log. File n is either plain (<c>name.n</c>) or compressed (<c>name.n.z</c>). A
/// compressed file receives its name only when it is durable and verified, so it takes precedence if a crash has left
/// both. Thread-safe.
/// </summary>
internal sealed class LogFileSet : IDisposable
{
    public const string CompressedSuffix = ".z";
    private const string TemporarySuffix = ".z.new", ReplacementSuffix = ".new";

    private readonly string _prefix;
    /// <summary>Guards the next six fields.</summary>
    private readonly Lock _lock = new();
    private readonly Dictionary<int, LogFile> _open = [];
    private readonly HashSet<int> _compressed;
    /// <summary>The files that count against the budget of <see cref="_keeping"/>.</summary>
    private readonly HashSet<int> _kept = [];
    /// <summary>The file whose replacement is complete but has failed to receive its name.</summary>
    private int? _interrupted;
    private bool _isDisposed;
    /// <summary>The first file that is not reclaimed.</summary>
    private volatile int _first;
    /// <summary>Keeps a checkpoint and a compression from deleting the same file, or one that is restored.</summary>
    private readonly Lock _deleting = new();
    /// <summary>Keeps the log's own writes away from a file that is being mended.</summary>
    private readonly Lock _writing = new();
    /// <summary>Null if files are opened only on demand.</summary>
    private volatile Keeping? _keeping;

    /// <summary>Finds the compressed files, and deletes what an interrupted compression has left behind.</summary>
    public LogFileSet(IFileSystem fileSystem, string directory, string name, LogFileSizes sizes)
    {
        (FileSystem, Directory, _prefix, Sizes) = (fileSystem, directory, name + ".", sizes);
        fileSystem.CreateDirectory(directory);
        foreach (var number in List(TemporarySuffix)) fileSystem.DeleteFile(TemporaryPathOf(number));
        _compressed = [.. List(CompressedSuffix)];
        foreach (var number in List(ReplacementSuffix)) SettleReplacement(number);
        if (!_compressed.Overlaps(List(suffix: ""))) return;
        // The previous process may have stopped before the compressed file's name was durable.
        fileSystem.SyncDirectory(directory);
        DeleteUnused();
    }

    public IFileSystem FileSystem { get; }
    public string Directory { get; }
    public LogFileSizes Sizes { get; }

    /// <summary>If it is null, each open compressed file keeps its header.</summary>
    public FileHeaderCache? Headers { get; init; }

    /// <summary>Creates the directory again if it was deleted, and returns whether it exists.</summary>
    public Func<bool>? TryEnsureDirectory { get; set; }

    public bool IsReclaimed(int number) => number < _first;

    public bool IsCompressed(int number)
    {
        lock (_lock) return _compressed.Contains(number);
    }

    public string PathOf(int number) => PathOf(number, IsCompressed(number) ? CompressedSuffix : "");

    /// <summary>Returns the path under which a file is written while it is being compressed.</summary>
    public string TemporaryPathOf(int number) => PathOf(number, TemporarySuffix);

    /// <inheritdoc cref="PlainLogFile.Write"/>
    public void Write(int number, ReadOnlySpan<byte> data, long at, PageWriteThrottle? pace)
    {
        lock (_writing)
        {
            if (FindOpen(number) is null) TryEnsureDirectory?.Invoke();
            var file = Open(number, FileOpen.OpenOrCreate) as PlainLogFile;
            Invariant.That(file is not null, "a compressed log file is never written");
            file.Write(data, at, pace);
        }
    }

    /// <summary>Returns the free space of the disk, even if the directory was deleted.</summary>
    public long AvailableBytes()
    {
        try
        {
            return FileSystem.AvailableBytes(Directory);
        }
        catch (IOException)
        {
            if (TryEnsureDirectory?.Invoke() != true) throw;
            return FileSystem.AvailableBytes(Directory);
        }
    }

    /// <summary>
    /// Opens all present and future files that the budget permits, so that a deletion from outside cannot destroy them.
    /// </summary>
    /// <param name="failed">Receives the reason why a file stays closed.</param>
    public void KeepAllOpen(OpenFileBudget budget, Action<string> failed)
    {
        _keeping = new Keeping(budget, failed);
        foreach (var number in List(suffix: "").Union(List(CompressedSuffix)).Order()) KeepOpen(number);
    }

    /// <summary>
    /// Returns the open files that the directory lacks, or in whose place it has another file. The log itself may have
    /// just replaced them.
    /// </summary>
    public List<int> FindDeleted()
    {
        KeyValuePair<int, LogFile>[] open;
        lock (_lock) open = [.. _open];

        var names = FileSystem.List(Directory).ToHashSet();
        var deleted = open.Where(each => IsMissing(each.Key) || each.Value.File.IsReplaced);
        return [.. deleted.Select(each => each.Key).Order()];

        bool IsMissing(int number) => !names.Contains(Path.GetFileName(PathOf(number)));
    }

    /// <summary>Writes an open file again if it was deleted or replaced, and returns whether it did so.</summary>
    /// <param name="reserveBytes">The disk space that must stay free.</param>
    public bool Restore(int number, long reserveBytes)
    {
        using var paused = PauseWrites();
        using var undeleted = _deleting.EnterScope();
        if (FindOpen(number) is not { } deleted) return false;

        var path = PathOf(number, deleted is CompressedLogFile ? CompressedSuffix : "");
        if (FileSystem.FileExists(path) && !deleted.File.IsReplaced) return false;
        if (AvailableBytes() < reserveBytes + deleted.File.Length)
            throw new DiskFullException($"the disk has no room for a copy of {path}");

        DeletedFile.CopyTo(FileSystem, deleted.File, path + ReplacementSuffix);
        FileSystem.Rename(path + ReplacementSuffix, path);
        FileSystem.SyncDirectory(Directory);

        lock (_lock)
            if (_open.Remove(number)) deleted.Dispose();
        KeepOpen(number);
        return true;
    }

    /// <summary>Makes <see cref="Write"/> wait until the result is disposed.</summary>
    public Lock.Scope PauseWrites() => _writing.EnterScope();

    public bool Exists(int number) => FileSystem.FileExists(PathOf(number));

    /// <summary>Returns the file if it is open, even if it has been deleted since.</summary>
    public LogFile? FindOpen(int number)
    {
        lock (_lock) return _open.GetValueOrDefault(number);
    }

    /// <summary>
    /// Returns the open file, which all readers share. It is closed when it is compressed or reclaimed, so a reader
    /// that gets an <see cref="ObjectDisposedException"/> must call this method again.
    /// </summary>
    public LogFile Open(int number, FileOpen mode = FileOpen.OpenExisting)
    {
        lock (_lock)
        {
            if (_open.TryGetValue(number, out var file)) return file;
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            if (IsReclaimed(number)) throw new IOException($"{PathOf(number)} has been reclaimed");
            if (_interrupted == number) SettleInterrupted(number);
            return _open[number] = _compressed.Contains(number)
                ? new CompressedLogFile(FileSystem.Open(PathOf(number), FileOpen.ReadOnly), number, Sizes, Headers)
                : new PlainLogFile(FileSystem.Open(PathOf(number), mode));
        }
    }

    /// <summary>Reads a part of one file from the disk, bypassing all caches.</summary>
    /// <exception cref="CorruptFileException">The file is missing, unreadable or corrupt.</exception>
    public void ReadUncached(long address, Span<byte> buffer)
    {
        var number = Sizes.FileOf(address);
        var isCompressed = IsCompressed(number);
        try
        {
            var stored = UncachedReads.Open(FileSystem, PathOf(number, isCompressed ? CompressedSuffix : ""));
            using LogFile file = isCompressed ? new CompressedLogFile(stored, number, Sizes) : new PlainLogFile(stored);
            file.TryRead(buffer, address % Sizes.FileBytes, ReadMode.Uncached);
        }
        catch (IOException) when (isCompressed != IsCompressed(number))
        {
            // The file has just been replaced with its other form.
            ReadUncached(address, buffer);
        }
    }

    /// <summary>Checks that a file exists and is long enough, without reading its records.</summary>
    /// <exception cref="CorruptFileException">The file is missing or truncated, or has a corrupt table.</exception>
    public void RequireLength(int number, long length)
    {
        using var file = UncachedReads.Open(FileSystem, PathOf(number));
        if (IsCompressed(number))
        {
            using var compressed = new CompressedLogFile(file, number, Sizes);
            compressed.ReadBlockTable(ReadMode.Blocking)?.Dispose();
        }
        else if (file.Length < length)
        {
            throw new CorruptFileException(file.Path, $"the file ends before offset {length}");
        }
    }

    /// <summary>Replaces a plain file with its temporary compressed file, which must be synced and verified.</summary>
    public void SwitchToCompressed(int number)
    {
        FileSystem.Rename(TemporaryPathOf(number), PathOf(number, CompressedSuffix));
        FileSystem.SyncDirectory(Directory);
        lock (_deleting)
        lock (_lock)
        {
            _compressed.Add(number);
            if (_open.Remove(number, out var plain)) plain.Dispose();
        }

        KeepOpen(number);
        DeleteUnused();
    }

    /// <summary>
    /// Replaces a file with a plain one. A crash leaves the previous state until the previous file is gone, because
    /// that file takes precedence. Writes must be paused.
    /// </summary>
    /// <param name="write">
    /// Writes the content, while the previous file is still readable. It returns the path to which that file must be
    /// moved, or null to delete it.
    /// </param>
    public void ReplaceWithPlain(int number, Func<PlainLogFile, string?> write)
    {
        var (replacement, plain) = (PathOf(number, ReplacementSuffix), PathOf(number, suffix: ""));
        string? asidePath;
        try
        {
            using (var file = new PlainLogFile(FileSystem.Open(replacement, FileOpen.CreateNew)))
                asidePath = write(file);
            FileSystem.SyncDirectory(Directory);
        }
        catch
        {
            if (FileSystem.FileExists(replacement)) FileSystem.DeleteFile(replacement);
            throw;
        }

        lock (_deleting)
        {
            lock (_lock)
            {
                // Windows cannot move an open file. The lock keeps readers from opening it again meanwhile.
                if (_open.Remove(number, out var previous)) previous.Dispose();
                _interrupted = number;
                Remove(plain, asidePath);
                FileSystem.Rename(replacement, plain);
                _interrupted = null;
                _compressed.Remove(number);
            }

            FileSystem.SyncDirectory(Directory);
            Remove(PathOf(number, CompressedSuffix), asidePath);
            FileSystem.SyncDirectory(Directory);
        }

        KeepOpen(number);
    }

    /// <summary>
    /// Completes or abandons a <see cref="ReplaceWithPlain"/> that has failed. It must precede the next one, because
    /// the replacement may be the only copy of its file.
    /// </summary>
    public void SettleFailedReplacement()
    {
        lock (_lock)
        {
            if (_interrupted is not { } number) return;

            SettleInterrupted(number);
            KeepOpen(number);
        }
    }

    /// <summary>Closes and deletes the files before the begin address of a durable checkpoint.</summary>
    public void DeleteBelow(long address)
    {
        lock (_deleting)
        lock (_lock)
        {
            _first = Sizes.FileOf(address);
            _compressed.RemoveWhere(IsReclaimed);
            _keeping?.Budget.Return(_kept.RemoveWhere(IsReclaimed));
            foreach (var (number, file) in _open)
                if (IsReclaimed(number) && _open.Remove(number)) file.Dispose();
        }

        DeleteUnused();
    }

    public void Dispose()
    {
        lock (_lock)
        {
            foreach (var file in _open.Values) file.Dispose();
            _open.Clear();
            _keeping?.Budget.Return(_kept.Count);
            _kept.Clear();
            _isDisposed = true;
        }
    }

    private void KeepOpen(int number)
    {
        if (_keeping is not var (budget, failed)) return;

        lock (_lock)
        {
            if (_isDisposed || IsReclaimed(number)) return;
            if (!_kept.Contains(number) && !budget.TryTake(failed)) return;
            _kept.Add(number);
        }

        try
        {
            Open(number);
        }
        catch (IOException failure)
        {
            if (!IsReclaimed(number)) failed(failure.Message);
        }
    }

    private void Remove(string path, string? asidePath)
    {
        if (!FileSystem.FileExists(path)) return;
        if (asidePath is null || SetAsideNames.FormerPathOf(asidePath) != path)
        {
            FileSystem.DeleteFile(path);
            return;
        }

        FileSystem.Rename(path, asidePath);
        FileSystem.SyncDirectory($"{Directory}/{SetAsideNames.Folder}");
    }

    /// <summary>
    /// Completes or abandons an interrupted replacement. If the previous file is gone, the replacement is complete, or
    /// else it counts as truncated, which loses less than a missing file.
    /// </summary>
    private void SettleReplacement(int number)
    {
        if (Exists(number)) FileSystem.DeleteFile(PathOf(number, ReplacementSuffix));
        else FileSystem.Rename(PathOf(number, ReplacementSuffix), PathOf(number));
    }

    private void SettleInterrupted(int number)
    {
        // A previous file that was set aside must not reappear in a crash, because it would hide later writes.
        var asideFolder = $"{Directory}/{SetAsideNames.Folder}";
        if (FileSystem.DirectoryExists(asideFolder)) FileSystem.SyncDirectory(asideFolder);

        if (FileSystem.FileExists(PathOf(number, ReplacementSuffix))) SettleReplacement(number);
        FileSystem.SyncDirectory(Directory);
        _interrupted = null;
    }

    private void DeleteUnused()
    {
        lock (_deleting)
        {
            foreach (var number in List(suffix: ""))
                if (IsReclaimed(number) || IsCompressed(number)) FileSystem.DeleteFile(PathOf(number, suffix: ""));
            foreach (var number in List(CompressedSuffix))
                if (IsReclaimed(number)) FileSystem.DeleteFile(PathOf(number, CompressedSuffix));
        }
    }

    /// <summary>Returns the numbers of the files whose names end with the number and this suffix.</summary>
    private IEnumerable<int> List(string suffix)
    {
        foreach (var name in FileSystem.List(Directory))
            if (name.StartsWith(_prefix, StringComparison.Ordinal) && name[_prefix.Length..] is var rest
                && rest.EndsWith(suffix, StringComparison.Ordinal)
                && int.TryParse(rest[..^suffix.Length], NumberStyles.None, CultureInfo.InvariantCulture,
                    out var number))
                yield return number;
    }

    private string PathOf(int number, string suffix) =>
        string.Create(CultureInfo.InvariantCulture, $"{Directory}/{_prefix}{number}{suffix}");

    private sealed record Keeping(OpenFileBudget Budget, Action<string> Failed);
}
