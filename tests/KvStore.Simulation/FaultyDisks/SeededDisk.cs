using KvStore.Storage.FileSystem;

namespace KvStore.Simulation.FaultyDisks;

/// <summary>
/// A file system on a disk that silently corrupts, loses and misplaces data. Faults affect open and closed files alike,
/// and no page cache hides them. The same random numbers repeat a fault if the files are the same. Thread-safe.
/// </summary>
internal sealed class SeededDisk : IFileSystem
{
    private readonly IFileSystem _inner;
    private readonly FaultTargets _targets;
    private readonly FaultInjector _injector;
    /// <summary>Guards the following fields, and keeps the files unchanged while a fault is injected.</summary>
    private readonly Lock _lock = new();
    private readonly Dictionary<string, FileHistory> _histories = [];
    private readonly List<DiskFault> _faults = [];
    private PendingFault? _pending;

    public SeededDisk(IFileSystem inner, FaultTargets targets) =>
        (_inner, _targets, _injector) = (inner, targets, new FaultInjector(inner, targets, HistoryOf));

    /// <summary>Receives the path of each file that is written, before a pending fault is injected.</summary>
    public Action<string>? Written { get; init; }

    /// <summary>The faults that were injected so far.</summary>
    public IReadOnlyList<DiskFault> Faults
    {
        get { lock (_lock) return [.. _faults]; }
    }

    /// <inheritdoc cref="FaultTargets.Kinds"/>
    public IReadOnlyCollection<string> FileKinds
    {
        get { lock (_lock) return [.. _targets.Kinds]; }
    }

    /// <summary>Injects a fault into a stored file now.</summary>
    public void Inject(Random random)
    {
        lock (_lock)
            if (_injector.Inject(random) is { } fault) _faults.Add(fault);
    }

    public void FlipBitAt(Random random, string path, long offset)
    {
        lock (_lock) _faults.Add(_injector.FlipBitAt(random, path, offset));
    }

    /// <summary>Flips a bit only while the action runs, as a bad cable does. The action must not write.</summary>
    public void WithFlippedBit(Random random, Action read)
    {
        Action? undo;
        lock (_lock)
            if (_injector.FlipBit(random, out undo) is { } fault) _faults.Add(fault with { IsTransient = true });

        read();
        lock (_lock)
            if (undo is not null && _inner.FileExists(_faults[^1].Path)) undo();
    }

    /// <summary>Injects a fault before a later write returns, either into its data or into any stored file.</summary>
    /// <param name="skippedWrites">The number of writes that succeed first. Spared files do not count.</param>
    public void InjectAtWrite(Random random, int skippedWrites)
    {
        lock (_lock) _pending = new PendingFault(new Random(random.Next()), skippedWrites);
    }

    /// <returns>Whether the fault of <see cref="InjectAtWrite"/> was still pending.</returns>
    public bool CancelPendingFault()
    {
        lock (_lock) return Interlocked.Exchange(ref _pending, null) is not null;
    }

    public IFile Open(string path, FileOpen mode)
    {
        lock (_lock)
        {
            if (!_inner.FileExists(path)) _histories.Remove(path);
            return new SeededFile(this, _inner.Open(path, mode), HistoryOf(path));
        }
    }

    public void Rename(string from, string to)
    {
        lock (_lock)
        {
            var replaced = _inner.FileExists(to) ? _injector.Read(to) : null;
            _inner.Rename(from, to);

            _histories.Remove(to);
            if (_histories.Remove(from, out var history)) _histories[to] = history;
            if (replaced is not null) HistoryOf(to).Replaces(replaced);
        }
    }

    public void DeleteFile(string path)
    {
        lock (_lock) _inner.DeleteFile(path);
    }

    public void DeleteDirectory(string path)
    {
        lock (_lock) _inner.DeleteDirectory(path);
    }

    public bool FileExists(string path) => _inner.FileExists(path);
    public bool DirectoryExists(string path) => _inner.DirectoryExists(path);
    public void CreateDirectory(string path) => _inner.CreateDirectory(path);
    public IReadOnlyList<string> List(string path) => _inner.List(path);
    public void SyncDirectory(string path) => _inner.SyncDirectory(path);
    public long AvailableBytes(string path) => _inner.AvailableBytes(path);
    public IDisposable? TryLock(string path) => _inner.TryLock(path);

    private FileHistory HistoryOf(string path) =>
        _histories.TryGetValue(path, out var history) ? history : _histories[path] = new FileHistory();

    private void Write(IFile file, FileHistory history, ReadOnlySpan<byte> data, long offset)
    {
        lock (_lock)
        {
            history.BeforeWrite(file, offset, data.Length);
            file.WriteAt(data, offset);
            _targets.NoteWritten(file.Path, data);
            Written?.Invoke(file.Path);
            if (_pending is not { } pending || data.IsEmpty) return;

            var isAtItsPath = _inner.FileExists(file.Path) && HistoryOf(file.Path) == history;
            if (!isAtItsPath || _targets.WeightOf(FaultTargets.KindOf(file.Path)) == 0) return;

            _pending = pending.SkippedWrites > 0 ? pending with { SkippedWrites = pending.SkippedWrites - 1 } : null;
            if (_pending is not null) return;

            var random = pending.Random;
            if (random.Next(3) == 0) Inject(random);
            else if (_injector.InjectAt(random, file.Path, offset + random.Next(data.Length)) is { } fault)
                _faults.Add(fault);
        }
    }

    private sealed record PendingFault(Random Random, int SkippedWrites);

    private sealed class SeededFile(SeededDisk disk, IFile inner, FileHistory history) : IFile
    {
        public string Path => inner.Path;
        public long Length => inner.Length;

        public int ReadAt(Span<byte> buffer, long offset)
        {
            lock (disk._lock)
            {
                if (history.IsReadable(offset, buffer.Length)) return inner.ReadAt(buffer, offset);

                history.CountFailedRead(offset, buffer.Length);
                throw new IOException($"pread of '{Path}' failed: injected (errno 5)");
            }
        }

        public bool TryReadWithoutWaiting(Span<byte> buffer, long offset)
        {
            lock (disk._lock)
                return history.IsReadable(offset, buffer.Length) && inner.ReadAt(buffer, offset) == buffer.Length;
        }

        public void WriteAt(ReadOnlySpan<byte> data, long offset) => disk.Write(inner, history, data, offset);
        public void Sync() => inner.Sync();
        public void Allocate(long length) => inner.Allocate(length);
        public void Truncate(long length) => inner.Truncate(length);
        public void Dispose() => inner.Dispose();
    }
}
