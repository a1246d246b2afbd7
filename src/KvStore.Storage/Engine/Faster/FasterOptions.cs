using KvStore.Storage.Engine.Caching;
using KvStore.Storage.Engine.LogFiles;

namespace KvStore.Storage.Engine.Faster;

/// <summary>The settings of one group's FASTER store. FASTER's own defaults would use gigabytes of memory.</summary>
public sealed record FasterOptions
{
    /// <summary>A node never opens a store with fewer buckets.</summary>
    internal const long DefaultHashBuckets = 64 << 10;

    /// <summary>
    /// The memory for records, in bytes. It is rounded to whole pages, with a minimum of two, and is committed
    /// gradually as the log grows.
    /// </summary>
    public long MemoryBytes { get; init; } = 64 << 20;
    /// <summary>The page size in bytes, a power of two. A record must fit into one page.</summary>
    public int PageBytes { get; init; } = 4 << 20;
    /// <summary>The size of a log file in bytes, a power of two.</summary>
    public int SegmentBytes { get; init; } = 64 << 20;
    /// <summary>
    /// The minimum number of 64-byte buckets in the hash table. The table never grows while the store is open. At
    /// startup, it is sized for the records of the last checkpoint (<see cref="FasterSizes.BucketsFor"/>).
    /// </summary>
    public long HashBuckets { get; init; } = DefaultHashBuckets;
    /// <summary>
    /// A checkpoint is refused if less than this much disk space would remain free, because FASTER hangs on a full
    /// disk.
    /// </summary>
    public long ReserveBytes { get; init; } = 64 << 20;
    /// <inheritdoc cref="IRecordStoreFactory.Index"/>
    public IndexBudget? Index { get; init; }
    /// <inheritdoc cref="IRecordStoreFactory.Cache"/>
    public RecordCache? Cache { get; init; }
    /// <summary>The time after which an unfinished checkpoint counts as failed.</summary>
    public TimeSpan CheckpointTimeout { get; init; } = TimeSpan.FromMinutes(2);
    /// <summary>
    /// How often a store looks for deleted files, which it restores. If it is null, the store looks only at each
    /// checkpoint and when it closes.
    /// </summary>
    public TimeSpan? FileCheckInterval { get; init; }
    /// <summary>
    /// Returns whether the data directory was wiped, or now belongs to another node. No store restores its files then.
    /// </summary>
    public Func<bool> IsDirectoryGone { get; init; } = static () => false;
    /// <summary>
    /// The maximum number of log files that all stores of a factory keep open so that they can restore them. Further
    /// files are opened only when they are read or written.
    /// </summary>
    public int KeptOpenFilesMax { get; init; } = 256;
    /// <summary>
    /// The memory for the records that a mend lists, which is enough for those of one lost file. A replica that has
    /// lost more is copied as a whole.
    /// </summary>
    internal long MendListBytesMax { get; init; } = 128 << 20;
#pragma warning disable RS0030 // FASTER never runs in a simulation.
    /// <summary>Pauses a step of log compaction between two batches of records. The default sleeps for 1 ms.</summary>
    internal Action Rest { get; init; } = static () => Thread.Sleep(1);
#pragma warning restore RS0030
    /// <summary>Copies of these options share the cache, so a node has only one.</summary>
    internal LogBlockCache Blocks { get; } = new();
    /// <summary>Each factory replaces this switch with its own.</summary>
    internal DigestSwitch Digests { get; init; } = new();
    /// <summary>Each factory replaces this budget with one of <see cref="KeptOpenFilesMax"/> files.</summary>
    internal OpenFileBudget KeptOpen { get; init; } = new(int.MaxValue);
}
