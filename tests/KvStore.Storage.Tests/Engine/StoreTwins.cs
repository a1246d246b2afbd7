using KvStore.Simulation.MemoryStorage;
using KvStore.Storage.Engine;
using KvStore.Storage.Engine.Caching;
using KvStore.Storage.Engine.Faster;
using KvStore.Storage.FileSystem;

namespace KvStore.Storage.Tests.Engine;

/// <summary>Provides either record store implementation in its own directory, so that a test can run on both.</summary>
internal sealed class StoreTwins : IDisposable
{
    private readonly string? _temporary;
    private readonly FaultyFileSystem? _faulty;
    private readonly MemoryFileSystem? _memory;

    public StoreTwins(string kind, long memoryBytes = 1 << 20, IndexBudget? index = null, RecordCache? cache = null)
    {
        if (kind == "faster")
        {
            _temporary = System.IO.Directory.CreateTempSubdirectory("kvstore-engine-").FullName;
            Directory = _temporary + "/group";
            FileSystem = _faulty = new FaultyFileSystem(FileSystems.ForThisPlatform());
            Factory =
                new FasterRecordStoreFactory(FileSystem,
                    new FasterOptions
                    {
                        MemoryBytes = memoryBytes, PageBytes = 64 << 10, SegmentBytes = 1 << 20, HashBuckets = 1024,
                        ReserveBytes = 1, Index = index, Cache = cache,
                    });
        }
        else
        {
            Directory = "/group";
            FileSystem = _memory = new MemoryFileSystem();
            Factory = new MemoryRecordStoreFactory(FileSystem, index);
        }
    }

    public static TheoryData<string> Kinds => ["memory", "faster"];

    public IFileSystem FileSystem { get; }
    public IRecordStoreFactory Factory { get; }
    public string Directory { get; }

    public bool FailSyncs
    {
        set
        {
            if (_faulty is not null) _faulty.FailSyncs = value;
            else _memory!.FailSyncs = value;
        }
    }

    /// <summary>Whether every read of FASTER's log misses the page cache.</summary>
    public bool NothingIsCached
    {
        set
        {
            if (_faulty is not null) _faulty.NothingIsCached = value;
        }
    }

    /// <inheritdoc cref="FaultyFileSystem.WatchedFiles"/>
    public string WatchedFiles { set => _faulty!.WatchedFiles = value; }

    public bool PoolThreadWaited => _faulty is { PoolThreadWaited: true };

    public Action BeforeDirectorySync { set => _faulty!.BeforeDirectorySync = value; }

    /// <inheritdoc cref="FaultyFileSystem.BeforeChange"/>
    public Action? BeforeChange { set => _faulty!.BeforeChange = value; }

    /// <inheritdoc cref="FaultyFileSystem.BeforeLogRead"/>
    public Action? BeforeLogRead { set => _faulty!.BeforeLogRead = value; }

    public IEnumerable<string> OpenLogFiles => _faulty!.OpenLogFiles.Values;

    /// <summary>Syncs of FASTER's log block until this event is set.</summary>
    public ManualResetEventSlim LogSyncsMayEnd => _faulty!.LogSyncsMayEnd;

    public int LogReads => _faulty is null ? 0 : Volatile.Read(ref _faulty.LogReads);

    public long LogBytesRead => Volatile.Read(ref _faulty!.LogBytesRead);

    public RecordedLog Log { get; } = new();

    /// <summary>Disk reads of FASTER's log block until this event is set.</summary>
    public ManualResetEventSlim LogReadsMayEnd => _faulty!.LogReadsMayEnd;

    /// <summary>The number of upcoming disk reads of FASTER's log that fail.</summary>
    public int FailingLogReads { set => Volatile.Write(ref _faulty!.FailingLogReads, value); }

    /// <summary>Whether syncs of FASTER's log fail.</summary>
    public bool FailLogSyncs { set => _faulty!.FailLogSyncs = value; }

    public void FillDisk(long freeBytes = 0)
    {
        if (_faulty is not null) _faulty.FreeBytes = freeBytes;
        else _memory!.CapacityBytes = _memory.UsedBytes + freeBytes + 1;
    }

    public void EmptyDisk()
    {
        if (_faulty is not null) _faulty.FreeBytes = null;
        else _memory!.CapacityBytes = 1 << 30;
    }

    public GroupStore Open() => GroupStore.Open(FileSystem, Directory, Factory, Log);

    public void Dispose()
    {
        if (_temporary is not null) System.IO.Directory.Delete(_temporary, recursive: true);
    }
}
