using KvStore.Raft;
using KvStore.Storage.FileSystem;

namespace KvStore.Simulation.MemoryStorage;

/// <summary>
/// The simulated file system. It can crash, fail, fill up, flip bits and stall. In a crash, a seed decides which
/// unsynced sectors and directory entries survive. Calls that change or sync something are numbered, so that a test can
/// stop the machine at each of those calls in turn.
/// </summary>
public sealed class MemoryFileSystem : IFileSystem
{
    private const long Unlimited = long.MaxValue / 2;

    private readonly Lock _gate = new();
    private readonly HashSet<string> _locks = [];
    private MemoryNames _names = new();
    private long _incarnation;
    private bool _stopped;
    /// <summary>
    /// The cached total size of all files, or null if it must be recomputed because the directory tree has changed.
    /// </summary>
    private long? _used;

    /// <summary>The limit on the total size of all files.</summary>
    public long CapacityBytes { get; set; } = Unlimited;

    /// <summary>A crash tears a sector only at multiples of this size.</summary>
    public int AtomicBytes { get; set; } = 1;

    /// <summary>The calls so far that changed or synced something.</summary>
    public long OperationCount { get; private set; }

    /// <summary>
    /// The number of the call that throws an <see cref="IOException"/> without any effect, or 0 if no call fails.
    /// </summary>
    public long FailAtOperation { get; set; }

    /// <summary>
    /// The number of the call at which the machine stops, or 0 if it never stops. That call and all later calls throw
    /// without any effect, until <see cref="Crash"/> is called.
    /// </summary>
    public long StopAtOperation { get; set; }

    /// <summary>Whether <see cref="StopAtOperation"/> was reached. All calls then fail until the next crash.</summary>
    public bool IsStopped => _stopped;

    /// <summary>
    /// Whether every sync of a file or directory fails. As on Linux, reads still return the data that a failed file
    /// sync should have written, but no later sync makes that data durable.
    /// </summary>
    public bool FailSyncs { get; set; }

    /// <summary>
    /// Like <see cref="FailSyncs"/>, but only for the next sync of a file. The following sync succeeds without writing
    /// the data of the failed one.
    /// </summary>
    public bool FailNextSync { get; set; }

    /// <summary>
    /// A hook that runs before each file system call, outside all locks. It may throw an <see cref="IOException"/>,
    /// block to simulate a stalled disk, or only observe the call.
    /// </summary>
    public Action<FileOperation>? BeforeOperation { get; set; }

    /// <summary>The total size of all files, allocated or written.</summary>
    public long UsedBytes
    {
        get { lock (_gate) return _used ??= _names.Files.Sum(file => file.Length); }
    }

    public IFile Open(string path, FileOpen mode)
    {
        path = Normal(path);
        MemoryFileContent? content;
        lock (_gate) content = _names.FindFile(path);
        if (content is null && mode is FileOpen.OpenExisting or FileOpen.ReadOnly)
            throw new FileNotFoundException($"open of '{path}' failed: there is no such file", path);
        if (content is not null && mode is FileOpen.CreateNew)
            throw new IOException($"open of '{path}' failed: the file exists");
        if (content is not null) return new MemoryFile(this, path, content, _incarnation, mode);
        Begin(FileOperationKind.Create, path, 0, 0);
        lock (_gate)
        {
            if (!_names.IsDirectory(MemoryNames.ParentOf(path)))
                throw new DirectoryNotFoundException($"open of '{path}' failed: there is no such directory");
            if (_names.IsDirectory(path)) throw new IOException($"open of '{path}' failed: it is a directory");
            content = new MemoryFileContent();
            _names.AddFile(path, content);
        }
        return new MemoryFile(this, path, content, _incarnation, mode);
    }

    public bool FileExists(string path) => FindFile(Normal(path)) is not null;

    internal MemoryFileContent? FindFile(string normalPath)
    {
        lock (_gate) return _names.FindFile(normalPath);
    }

    public bool DirectoryExists(string path)
    {
        lock (_gate) return _names.IsDirectory(Normal(path));
    }

    public void CreateDirectory(string path)
    {
        path = Normal(path);
        if (DirectoryExists(path)) return;
        CreateDirectory(MemoryNames.ParentOf(path));
        Begin(FileOperationKind.Create, path, 0, 0);
        lock (_gate) _names.AddDirectory(path);
    }

    public IReadOnlyList<string> List(string path)
    {
        path = Normal(path);
        lock (_gate)
        {
            if (!_names.IsDirectory(path))
                throw new DirectoryNotFoundException($"listing of '{path}' failed: there is no such directory");
            return [.. _names.Children(path).Select(child => child[(child.LastIndexOf('/') + 1)..])];
        }
    }

    public void DeleteFile(string path)
    {
        path = Normal(path);
        Begin(FileOperationKind.Delete, path, 0, 0);
        lock (_gate)
        {
            if (_names.FindFile(path) is null)
                throw new FileNotFoundException($"delete of '{path}' failed: there is no such file", path);
            _names.Delete(path);
            _used = null;
        }
    }

    public void DeleteDirectory(string path)
    {
        path = Normal(path);
        Begin(FileOperationKind.DeleteDirectory, path, 0, 0);
        lock (_gate)
        {
            if (!_names.IsDirectory(path))
                throw new DirectoryNotFoundException($"delete of '{path}' failed: there is no such directory");
            foreach (string name in _names.TreeBottomUp(path)) _names.Delete(name);
            _used = null;
        }
    }

    public void Rename(string from, string to)
    {
        (from, to) = (Normal(from), Normal(to));
        Begin(FileOperationKind.Rename, from, 0, 0);
        lock (_gate)
        {
            if (_names.FindFile(from) is null && !_names.IsDirectory(from))
                throw new FileNotFoundException($"rename of '{from}' to '{to}' failed: there is no such file", from);
            if (!_names.IsDirectory(MemoryNames.ParentOf(to)))
                throw new DirectoryNotFoundException(
                    $"rename of '{from}' to '{to}' failed: there is no such directory");
            if (_names.IsDirectory(to))
                throw new IOException($"rename of '{from}' to '{to}' failed: the target is a directory");
            _names.Rename(from, to);
            _used = null;
        }
    }

    public void SyncDirectory(string path)
    {
        path = Normal(path);
        Begin(FileOperationKind.SyncDirectory, path, 0, 0);
        if (FailSyncs) throw new IOException($"fsync of '{path}' failed: injected");
        lock (_gate)
        {
            if (!_names.IsDirectory(path))
                throw new DirectoryNotFoundException($"fsync of '{path}' failed: there is no such directory");
            _names.Sync(path);
        }
    }

    public long AvailableBytes(string path)
    {
        lock (_gate) return Room();
    }

    public IDisposable? TryLock(string path)
    {
        path = Normal(path);
        lock (_gate) return _locks.Add(path) ? new HeldLock(this, path, _incarnation) : null;
    }

    /// <summary>
    /// Simulates a power cut. Unsynced data is kept, lost or torn according to <paramref name="seed"/>. Open files,
    /// locks and injected faults are cleared.
    /// </summary>
    public void Crash(ulong seed)
    {
        lock (_gate)
        {
            CrashDice dice = new(seed, AtomicBytes);
            _names = _names.Survivor(ref dice);
            _used = null;
            _incarnation++;
            _locks.Clear();
            _stopped = false;
            (FailAtOperation, StopAtOperation, FailSyncs, FailNextSync) = (0, 0, false, false);
        }
    }

    /// <summary>
    /// Returns a separate file system with the state that a power cut would leave now. The original is unaffected.
    /// </summary>
    public MemoryFileSystem CrashClone(ulong seed)
    {
        lock (_gate)
        {
            CrashDice dice = new(seed, AtomicBytes);
            return new MemoryFileSystem { _names = _names.Survivor(ref dice), CapacityBytes = CapacityBytes };
        }
    }

    /// <summary>
    /// Simulates the death of the process. All written data stays readable, and open files and locks are cleared.
    /// </summary>
    public void KillProcess()
    {
        lock (_gate)
        {
            _incarnation++;
            _locks.Clear();
            _stopped = false;
            StopAtOperation = 0;
        }
    }

    /// <summary>Flips one bit of a file, durably and silently.</summary>
    public void FlipBit(string path, long bit)
    {
        lock (_gate)
            (_names.FindFile(Normal(path))
                ?? throw new FileNotFoundException($"there is no '{path}'", path)).FlipBit(bit);
    }

    internal int Read(MemoryFile file, Span<byte> buffer, long offset)
    {
        BeforeOperation?.Invoke(
            new FileOperation(FileOperationKind.Read, file.Path, offset, buffer.Length, OperationCount));
        lock (_gate)
        {
            CheckRunning(file);
            return file.Content.Read(buffer, offset);
        }
    }

    internal long LengthOf(MemoryFile file)
    {
        lock (_gate)
        {
            CheckRunning(file);
            return file.Content.Length;
        }
    }

    internal void Write(MemoryFile file, ReadOnlySpan<byte> data, long offset)
    {
        Begin(FileOperationKind.Write, file.Path, offset, data.Length);
        lock (_gate)
        {
            CheckRunning(file);
            long before = file.Content.Length;
            int room = (int)Math.Min(data.Length, before - offset + Room());
            if (room > 0) file.Content.Write(data[..room], offset);
            LengthChanged(file, before);
            if (room < data.Length) throw new DiskFullException($"pwrite of '{file.Path}' failed: no space left");
        }
    }

    internal void Sync(MemoryFile file)
    {
        Begin(FileOperationKind.Sync, file.Path, 0, 0);
        bool fails = FailSyncs || FailNextSync;
        lock (_gate)
        {
            CheckRunning(file);
            FailNextSync = false;
            if (!fails) file.Content.Sync();
            else file.Content.DropDirty();
        }
        if (fails) throw new IOException($"fdatasync of '{file.Path}' failed: injected");
    }

    internal void Allocate(MemoryFile file, long length)
    {
        Begin(FileOperationKind.Allocate, file.Path, length, 0);
        lock (_gate)
        {
            CheckRunning(file);
            long before = file.Content.Length;
            if (length - before > Room())
                throw new DiskFullException($"fallocate of '{file.Path}' failed: no space left");
            file.Content.Grow(length);
            LengthChanged(file, before);
        }
    }

    internal void Truncate(MemoryFile file, long length)
    {
        Begin(FileOperationKind.Truncate, file.Path, length, 0);
        lock (_gate)
        {
            CheckRunning(file);
            long before = file.Content.Length;
            file.Content.Truncate(length);
            LengthChanged(file, before);
        }
    }

    /// <summary>
    /// Updates the cached total size of all files after a write or truncation has changed a file's length. If the file
    /// is no longer at the path under which it was opened, the cache is cleared instead, because a renamed file still
    /// counts towards the total but a deleted file does not.
    /// </summary>
    private void LengthChanged(MemoryFile file, long before)
    {
        if (file.Content.Length != before)
            _used = _names.FindFile(file.Path) == file.Content ? _used + file.Content.Length - before : null;
    }

    private long Room() => CapacityBytes == Unlimited ? Unlimited : Math.Max(0, CapacityBytes - UsedBytes);

    private void Begin(FileOperationKind kind, string path, long offset, int length)
    {
        long number;
        lock (_gate)
        {
            if (_stopped) throw new MachineStoppedException();
            number = ++OperationCount;
            if (number == StopAtOperation)
            {
                _stopped = true;
                throw new MachineStoppedException();
            }
        }
        BeforeOperation?.Invoke(new FileOperation(kind, path, offset, length, number));
        if (number == FailAtOperation)
            throw new IOException($"{kind} of '{path}' failed: injected at operation {number}");
    }

    private void CheckRunning(MemoryFile file)
    {
        if (_stopped) throw new MachineStoppedException();
        if (file.Incarnation != _incarnation)
            throw new ObjectDisposedException(file.Path, "the machine crashed since the file was opened");
    }

    private static string Normal(string path)
    {
        Invariant.That(path.Length > 0);
        return path.Length > 1 ? path.TrimEnd('/') : path;
    }

    private sealed class HeldLock(MemoryFileSystem fileSystem, string path, long incarnation) : IDisposable
    {
        public void Dispose()
        {
            lock (fileSystem._gate)
                if (fileSystem._incarnation == incarnation) fileSystem._locks.Remove(path);
        }
    }
}

/// <summary>The simulated machine was stopped by <see cref="MemoryFileSystem.StopAtOperation"/>.</summary>
public sealed class MachineStoppedException() : IOException("the machine has stopped");
