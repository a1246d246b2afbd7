using KvStore.Storage.Engine.Index;
using KvStore.Storage.Engine.Index.Paging;
using KvStore.Storage.Engine.LogFiles;

namespace KvStore.Storage.Engine;

/// <summary>
/// The memory budget for the indexes of all stores of a node (docs/internals/decisions/paged-index.md). History may use
/// a quarter of the budget. The cache of index pages gets whatever the non-evictable memory leaves free, but at least a
/// sixteenth of the budget. Thread-safe.
/// </summary>
public sealed class IndexBudget(long limitBytes)
{
    /// <summary>The maximum length of a key in index pages. Longer keys stay in memory.</summary>
    internal const int PagedKeyBytesMax = 1024;

    private const int HistoryShare = 4, CacheShareMin = 16, SettledShare = 16, FileHeaderShare = 8;
    private const int SortShare = 4, SortShareMin = 64;
    private const long SettledBytesPerRangeMax = 8 << 20;

    /// <summary>The consumers of the budget. The list is also the lock that guards it.</summary>
    private readonly List<IIndexMemory> _users = [];
    private long _historyBytesMax = long.MaxValue, _settledBytesMax = SettledBytesPerRangeMax;
    private volatile FileHeaderCache? _fileHeaders;

    public long LimitBytes => limitBytes;

    /// <summary>The page files do not grow unless this much disk space stays free.</summary>
    public long DiskReserveBytes { get; init; }

    /// <summary>
    /// Whether backups, and gets of uncached index pages, read on background threads. It is false in the simulator,
    /// which has only one thread.
    /// </summary>
    public bool ReadsInBackground { get; init; }

    /// <summary>The memory that the indexes take now, including the hash tables of the record stores.</summary>
    public long UsedBytes
    {
        get
        {
            lock (_users)
                return _users.Sum(user => user.ResidentBytes) + Cache.SummaryBytes + Cache.Bytes + FileHeaders.Bytes;
        }
    }

    /// <summary>The size of the index pages that are not cached.</summary>
    public long UncachedBytes => Cache.AbsentPages * PageBytes;

    /// <summary>Whether a lookup in some range could have to wait for the disk.</summary>
    public bool HasPagesOnDisk => Cache.AbsentPages > 0;

    internal PageCache Cache { get; } = new();

    /// <summary>The block tables and dictionaries of compressed log files, within an eighth of the budget.</summary>
    internal FileHeaderCache FileHeaders => _fileHeaders ?? CreateFileHeaders();

    /// <summary>
    /// The page size, from 128 to 4,096 bytes. Tests use small pages and partitions, so that a few keys fill many of
    /// them.
    /// </summary>
    internal int PageBytes { get; init; } = 4096;

    /// <summary>The size at which a partition is split.</summary>
    internal int PartitionPages { get; init; } = 128;

    /// <summary>
    /// The number of keys that are moved from memory to index pages in one batch, which takes about a millisecond.
    /// </summary>
    internal int StepKeys { get; init; } = 2048;

    /// <summary>Each range may retain this much history, however small the budget is.</summary>
    internal long HistoryBytesMin { get; init; } = 1 << 20;

    /// <summary>The longest key that is stored in pages.</summary>
    internal int KeyBytesMax => PageBytes / 4;

    /// <summary>How much history one range may retain.</summary>
    internal long HistoryBytesMax => Volatile.Read(ref _historyBytesMax);

    /// <summary>How much memory the keys without history may take in one range before they are paged.</summary>
    internal long SettledBytesMax => Volatile.Read(ref _settledBytesMax);

    /// <summary>The part of <see cref="UsedBytes"/> that is needed only temporarily.</summary>
    internal long ReservedBytes
    {
        get
        {
            lock (_users) return _users.OfType<ReservedMemory>().Sum(user => user.ResidentBytes);
        }
    }

    /// <summary>
    /// The memory that a new copy of a range, such as a Raft snapshot, may use to sort its record ids. All concurrent
    /// copies together may use a quarter of the budget. Each new copy gets half of what is still free in that quarter,
    /// but at least a fixed minimum.
    /// </summary>
    internal long SortBytesMax => Math.Max(limitBytes / SortShareMin, (limitBytes / SortShare - ReservedBytes) / 2);

    /// <summary>A budget under which no page is ever evicted.</summary>
    public static IndexBudget Unlimited() => new(long.MaxValue);

    internal void Add(IIndexMemory user)
    {
        lock (_users) _users.Add(user);
        Rebalance();
    }

    internal void Remove(IIndexMemory user)
    {
        lock (_users) _users.Remove(user);
        Rebalance();
    }

    /// <summary>
    /// Recalculates the per-range limits and the cache size. A writer calls it whenever its memory use has changed
    /// noticeably.
    /// </summary>
    internal void Rebalance()
    {
        lock (_users)
        {
            long resident = Cache.SummaryBytes + FileHeaders.Bytes, history = 0;
            foreach (var user in _users)
                (resident, history) = (resident + user.ResidentBytes, history + user.HistoryBytes);
            Volatile.Write(ref _historyBytesMax, history <= limitBytes / HistoryShare
                ? long.MaxValue : Math.Max(HistoryBytesMin, HistoryQuota()));
            Volatile.Write(ref _settledBytesMax,
                Math.Clamp(limitBytes / SettledShare / Math.Max(1, _users.Count), 1, SettledBytesPerRangeMax));
            Cache.Limit(Math.Max(limitBytes - resident, limitBytes / CacheShareMin));
        }
    }

    private FileHeaderCache CreateFileHeaders()
    {
        lock (_users) return _fileHeaders ??= new FileHeaderCache(limitBytes / FileHeaderShare, Rebalance);
    }

    /// <summary>
    /// Returns the history quota per range. Ranges with little history leave their unused quota to the others.
    /// </summary>
    private long HistoryQuota()
    {
        var (bytes, left) = (limitBytes / HistoryShare, _users.Count);
        foreach (long history in _users.Select(user => user.HistoryBytes).Order())
        {
            if (history > bytes / left) return bytes / left;
            (bytes, left) = (bytes - history, left - 1);
        }
        return long.MaxValue;
    }
}
