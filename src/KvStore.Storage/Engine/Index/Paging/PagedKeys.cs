using System.Runtime.CompilerServices;
using KvStore.Raft;

namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>
/// The part of a range's index that is stored in pages: for each key, the newest version whose history has been
/// dropped. It is consulted only for keys that are not in the <see cref="KeyIndex"/>. There is one writer. Readers take
/// no locks, and get a <see cref="SnapshotEndedException"/> after <see cref="Close"/>.
/// </summary>
/// <param name="partitions">In key order. The first one has no lower bound.</param>
internal sealed class PagedKeys(PageFile file, IndexBudget budget, KeyBounds bounds, Partition[] partitions)
{
    /// <summary>The array is replaced instead of changed. It is null after <see cref="Close"/>.</summary>
    private volatile Partition[]? _partitions = partitions;
    private volatile StrongBox<KeyBounds> _bounds = new(bounds);

    public PageFile File => file;
    public IndexBudget Budget => budget;

    /// <summary>
    /// The key interval of the range. After a range split, the index pages can still contain keys outside this interval
    /// until they are rewritten.
    /// </summary>
    public KeyBounds Bounds => _bounds.Value;

    /// <summary>
    /// The pages reflect every write up to this revision, except for keys that are too long to be paged.
    /// </summary>
    public Revision Settled { get; set; }

    public Partition[] Partitions => _partitions ?? throw new SnapshotEndedException(Settled);

    /// <summary>The runs of all partitions. Some may be missing during concurrent writes.</summary>
    public IEnumerable<Run> Runs => (_partitions ?? []).SelectMany(partition => partition.Runs ?? []);

    /// <summary>The partition to which a key belongs.</summary>
    public PartitionView ViewAt(ReadOnlySpan<byte> key) => View(key, orderMax: 0);

    /// <summary>
    /// Returns the partition that contains the keys just below an exclusive end. An empty end is unbounded.
    /// </summary>
    public PartitionView ViewBelow(ReadOnlySpan<byte> end) => View(end, end.IsEmpty ? int.MaxValue : -1);

    /// <exception cref="RecordCorruptException">A page is corrupt or unreadable.</exception>
    public PagedLookup Find(ReadOnlySpan<byte> key, ulong hash, DiskAccess access, out VersionSlot version,
        out Partition? partition)
    {
        (version, partition) = (default, null);
        if (key.Length > budget.KeyBytesMax || !Bounds.Contains(key)) return PagedLookup.Absent;
        while (true)
        {
            var view = ViewAt(key);
            var lookup = Find(view.Runs, key, hash, access, out version);
            if (lookup == PagedLookup.Found) partition = view.Partition;
            // A blocking lookup is retried if it encountered a run that a merge has just replaced.
            if (lookup != PagedLookup.Unread || access == DiskAccess.CachedOnly) return lookup;
        }
    }

    /// <summary>
    /// Replaces a partition with the partitions that a merge has produced from it. If there are several, the caller
    /// must recompute their key counts and sizes.
    /// </summary>
    /// <param name="keys">The number of keys that are about to leave memory.</param>
    /// <param name="bytes">The size of those keys and their values.</param>
    public void Replace(PartitionView view, List<Partition> pieces, long keys = 0, long bytes = 0)
    {
        var (partition, all) = (view.Partition, Partitions);
        Invariant.That(view.IsCurrent, "only the writer changes a partition");
        if (pieces is [{ Runs: { } runs }] && (runs.Length > 0 || partition == all[0]))
        {
            partition.Keys += keys;
            partition.Bytes += bytes;
            partition.Runs = runs;
        }
        else
        {
            // The interval of an empty partition is merged into the previous partition.
            int at = Array.IndexOf(all, partition);
            _partitions = [.. all[..at], .. pieces.Where(piece => piece.Runs!.Length > 0), .. all[(at + 1)..]];
            partition.Runs = null;
        }
        foreach (var run in view.Runs)
            if (!pieces[^1].Runs!.Contains(run)) file.Release(run);
    }

    /// <summary>Discards the keys outside the bounds. It reads only the partitions that contain a bound.</summary>
    public void Clip(KeyBounds kept, IndexTables resident)
    {
        _bounds = new StrongBox<KeyBounds>(kept);
        var (all, merge) = (Partitions, ThreadLocalCache<PartitionMerge>.Take());
        for (int i = 0; i < all.Length; i++)
        {
            var (partition, high) = (all[i], i + 1 < all.Length ? all[i + 1].Low : null);
            var interval = new KeyBounds(partition.Low, high);
            if (kept.Covers(interval)) continue;
            var (keys, bytes) = (partition.Keys, partition.Bytes);
            if (kept.Overlaps(interval)) merge.Recount(partition, kept, resident);
            else
            {
                Replace(new PartitionView(partition, partition.Runs!, high), [new Partition(partition.Low, [])]);
                (partition.Keys, partition.Bytes) = (0, 0);
            }
            resident.CountPaged(partition.Keys - keys, partition.Bytes - bytes);
        }
        ThreadLocalCache<PartitionMerge>.Return(merge);
    }

    /// <summary>
    /// Makes all further reads fail, and frees the memory. The file is unchanged, because a checkpoint may list it.
    /// </summary>
    public void Close()
    {
        var all = Partitions;
        _partitions = null;
        foreach (var partition in all)
        {
            var runs = partition.Runs!;
            partition.Runs = null;
            foreach (var run in runs) budget.Cache.Release(run);
        }
    }

    private static PagedLookup Find(Run[] runs, ReadOnlySpan<byte> key, ulong hash, DiskAccess access,
        out VersionSlot version)
    {
        version = default;
        foreach (var run in runs)
        {
            if (!run.MayContain(hash)) continue;
            if (run.Pin(run.PageAt(key), access) is not { } frame) return PagedLookup.Unread;
            bool isFound = PageLayout.TryFind(frame.Bytes, key, out version);
            frame.Unpin();
            if (isFound) return version.IsTombstone ? PagedLookup.Absent : PagedLookup.Found;
        }
        return PagedLookup.Absent;
    }

    /// <summary>
    /// Finds a partition by binary search. <paramref name="orderMax"/> selects which one: 0 for the last partition that
    /// starts at or before the key, -1 for the last one that starts before the key, and int.MaxValue for the last one
    /// of all.
    /// </summary>
    private PartitionView View(ReadOnlySpan<byte> key, int orderMax)
    {
        while (true)
        {
            var all = Partitions;
            int low = 1, high = all.Length;
            while (low < high)
            {
                int middle = (low + high) >>> 1;
                if (all[middle].Low.AsSpan().SequenceCompareTo(key) <= orderMax) low = middle + 1;
                else high = middle;
            }
            if (all[low - 1].Runs is { } runs)
                return new PartitionView(all[low - 1], runs, low < all.Length ? all[low].Low : null);
        }
    }
}
