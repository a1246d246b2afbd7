using KvStore.Storage.Engine.Index.Paging;
using KvStore.Storage.FileSystem;
using KvStore.Storage.Scrubbing;
using Microsoft.Extensions.Logging;

namespace KvStore.Storage.Engine.Index;

/// <summary>
/// Owns the memory and the page files of one store's indexes, and counts them against the node's budget. Only the
/// store's writer calls it, apart from the two actions that <see cref="BeginCheckpoint"/> returns.
/// </summary>
internal sealed class IndexResources(IFileSystem fileSystem, string directory, IndexBudget budget, IRecordStore records,
    ILogger logger) : IIndexMemory, IDisposable
{
    private readonly CheckpointCounts _checkpoints = new();
    private readonly List<IndexTables> _tables = [];
    private readonly List<PagedKeys> _paged = [];
    /// <summary>
    /// The files of dropped ranges, which the last checkpoint may still list. The list is also the lock that guards it.
    /// </summary>
    private readonly List<PageFile> _abandoned = [];
    private long _nextFile;
    private volatile bool _hasRebuiltPages;

    public IndexBudget Budget => budget;

    /// <summary>The memory of the record store's own hash table.</summary>
    public long ResidentBytes => records.IndexBytes;
    public long HistoryBytes => 0;

    /// <summary>Whether pages were rebuilt at startup and no checkpoint has saved them yet. Thread-safe.</summary>
    public bool HasRebuiltPages { get => _hasRebuiltPages; set => _hasRebuiltPages = value; }

    /// <summary>Deletes the files that the recovered checkpoint does not list. New files get other numbers.</summary>
    public void Open(IReadOnlyCollection<SavedPages> saved)
    {
        budget.Add(this);
        _nextFile = saved.Count == 0 ? 0 : saved.Max(range => range.File) + 1;
        DeleteFilesExcept(saved);
    }

    public IndexTables NewTables()
    {
        _tables.Add(new IndexTables { PagedKeyBytesMax = budget.KeyBytesMax });
        budget.Add(_tables[^1]);
        return _tables[^1];
    }

    public PagedKeys NewPages(KeyBounds bounds)
    {
        _paged.Add(new PagedKeys(FileOf(_nextFile++), budget, bounds, [new Partition([], [])]));
        return _paged[^1];
    }

    /// <exception cref="IOException">The file is missing, corrupt or unreadable.</exception>
    public PagedKeys LoadPages(SavedPages saved, KeyBounds bounds)
    {
        var file = FileOf(saved.File);
        try
        {
            var runs = file.Load(saved.Partitions.SelectMany(partition => partition.Runs));
            var partitions = saved.Partitions.Select(part =>
                new Partition(part.Low, [.. part.Runs.Select(run => runs[run])])
                {
                    Keys = part.Keys, Bytes = part.Bytes,
                });
            _paged.Add(new PagedKeys(file, budget, bounds, [.. partitions]) { Settled = saved.Settled });
            return _paged[^1];
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    /// <summary>Frees the index of a dropped range. Its file is deleted after the next checkpoint.</summary>
    public void Release(RangeIndex index)
    {
        if (index.Paged is { } paged && _paged.Remove(paged))
        {
            paged.Close();
            lock (_abandoned) _abandoned.Add(paged.File);
        }
        Release(index.Tables);
    }

    public void Release(IndexTables tables)
    {
        _tables.Remove(tables);
        budget.Remove(tables);
    }

    /// <summary>
    /// Frees all indexes and deletes all page files except the given ones, so that recovery can build the indexes
    /// again.
    /// </summary>
    public void Clear(IEnumerable<SavedPages> kept)
    {
        CloseAll();
        DeleteFilesExcept(kept);
        HasRebuiltPages = false;
    }

    /// <summary>Deletes the files of saved pages that were not loaded at startup.</summary>
    public void Delete(IEnumerable<SavedPages> replaced)
    {
        foreach (var pages in replaced) FileOf(pages.File).Discard();
    }

    /// <summary>Lists the current runs (immutable sequences of sorted index pages) for a checkpoint.</summary>
    /// <returns>
    /// The catalog, an action to call before the checkpoint is committed, and one to call when it is durable.
    /// </returns>
    public (byte[] Catalog, Action SyncFiles, Action Completed) BeginCheckpoint(IEnumerable<RangeStore> ranges)
    {
        long number = ++_checkpoints.Begun;
        foreach (var paged in _paged) paged.File.Shrink();
        List<(RangeIncarnation Incarnation, PagedKeys Paged)> saved = [];
        // Skip a range that is still moving keys to index pages for the first time, because rebuilding its pages at
        // startup is as fast as loading them.
        foreach (var range in ranges)
            if (range.Index.Paged is { Settled.Value: > 0, File.IsDiscarded: false } paged)
                saved.Add((range.Incarnation, paged));
        PageFile[] unlisted;
        lock (_abandoned) unlisted = [.. _abandoned];
        return (PageCatalog.Capture(budget.PageBytes, saved), () => saved.ForEach(range => range.Paged.File.Sync()),
            () => Complete(number, unlisted));
    }

    /// <summary>
    /// Returns a scrub target that verifies the index pages. It fetches the current ranges at each step.
    /// </summary>
    public IScrubTarget Scrub(Func<IEnumerable<RangeStore>> ranges) =>
        new PageScrub(fileSystem, () => ranges().Select(range => range.Index.Paged).OfType<PagedKeys>());

    public void Dispose()
    {
        CloseAll();
        budget.Remove(this);
    }

    private PageFile FileOf(long number) => new(fileSystem, directory, number, budget, _checkpoints, logger);

    private void Complete(long checkpoint, PageFile[] unlisted)
    {
        (_checkpoints.Durable, HasRebuiltPages) = (checkpoint, false);
        lock (_abandoned)
        {
            // Delete only the files that are still in _abandoned. That list is empty if the store has been closed
            // meanwhile.
            foreach (var file in unlisted.Where(_abandoned.Remove))
            {
                file.Dispose();
                file.Discard();
            }
        }
    }

    private void CloseAll()
    {
        foreach (var paged in _paged)
        {
            paged.Close();
            paged.File.Dispose();
        }
        _paged.Clear();
        _tables.ForEach(budget.Remove);
        _tables.Clear();
        lock (_abandoned)
        {
            _abandoned.ForEach(file => file.Dispose());
            _abandoned.Clear();
        }
    }

    private void DeleteFilesExcept(IEnumerable<SavedPages> saved)
    {
        var kept = saved.Select(range => PageFile.NameOf(range.File)).ToHashSet();
        foreach (string name in fileSystem.List(directory))
            if (name.StartsWith(PageFile.NamePrefix, StringComparison.Ordinal) && !kept.Contains(name))
                fileSystem.DeleteFile($"{directory}/{name}");
    }
}
