using System.Globalization;
using KvStore.Storage.FileSystem;
using Microsoft.Extensions.Logging;

namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>
/// The file that stores the runs (immutable sequences of sorted index pages) of one range. The range's writer adds and
/// releases runs, any thread reads them, and a checkpoint syncs the file. If a checkpoint lists a run, that run's space
/// is not reused until a later checkpoint has completed.
/// </summary>
internal sealed class PageFile(IFileSystem fileSystem, string directory, long number, IndexBudget budget,
    CheckpointCounts checkpoints, ILogger logger) : IDisposable
{
    public const string NamePrefix = "pages.";

    private readonly FreeExtents _extents = new();
    /// <summary>
    /// Runs (sequences of index pages) that are no longer in use, but whose file space cannot be reused yet because a
    /// checkpoint lists them. Each has the number of the last checkpoint that can list it.
    /// </summary>
    private readonly Queue<(RunLocation Run, long Checkpoint)> _released = [];
    /// <summary>Null until the first run is written or loaded.</summary>
    private volatile IFile? _file;
    private long _filePages, _writes, _syncedWrites;
    private bool _hasLastWriteFailed;
    private int _isDiscarded;

    public long Number => number;
    public string Path { get; } = $"{directory}/{NameOf(number)}";
    public int PageBytes => budget.PageBytes;
    public PageCache Cache => budget.Cache;

    /// <summary>Whether the file has proved unreliable. No checkpoint lists it any more.</summary>
    public bool IsDiscarded => Volatile.Read(ref _isDiscarded) != 0;

    public static string NameOf(long number) => string.Create(CultureInfo.InvariantCulture, $"{NamePrefix}{number}");

    /// <summary>Reads the summaries of the runs that the recovered checkpoint lists.</summary>
    /// <exception cref="IOException">The file is missing, corrupt or unreadable.</exception>
    public Dictionary<RunLocation, Run> Load(IEnumerable<RunLocation> listed)
    {
        var (locations, runs) = (listed.OrderBy(run => run.First).ToList(), new Dictionary<RunLocation, Run>());
        if (locations.Count == 0) return runs;
        if (!fileSystem.FileExists(Path)) throw new IOException($"{Path} is missing");
        var file = _file = fileSystem.Open(Path, FileOpen.OpenExisting);
        _filePages = file.Length / PageBytes;
        foreach (var run in locations)
        {
            if (run.First < _extents.End) throw new IOException($"the checkpoint lists overlapping runs of {Path}");
            if (SummaryOffset(run) + run.SummaryBytes > _filePages * PageBytes)
                throw new IOException($"{Path} is truncated");
            _extents.Append(run.First, run.ExtentPages(PageBytes));
            file.ReadAhead(SummaryOffset(run), run.SummaryBytes);
        }
        foreach (var run in locations)
        {
            var summary = new byte[run.SummaryBytes];
            if (file.ReadAt(summary, SummaryOffset(run)) != summary.Length || Crc32C.Of(summary) != run.SummaryChecksum)
                throw new IOException($"{Path} fails its checksum at offset {SummaryOffset(run)}");
            runs.Add(run, new Run(this, run, summary) { IsSaved = true });
        }
        foreach (var run in runs.Values) Cache.Add(run, []);
        return runs;
    }

    /// <summary>Stores a run, or returns null if it cannot be written. The file never uses the disk reserve.</summary>
    public Run? TryWrite(RunWriter writer)
    {
        FreeReleased();
        var extent = writer.Finish(out byte[] summary);
        int pages = extent.Length / PageBytes, first = _extents.Allocate(pages);
        string? problem = TryWrite(extent, first);
        if (problem is not null && !_hasLastWriteFailed) StoreLogMessages.PagesNotWritten(logger, Path, problem);
        _hasLastWriteFailed = problem is not null;
        if (problem is not null)
        {
            _extents.Free(first, pages);
            return null;
        }
        var location = new RunLocation(first, writer.Pages, writer.Entries, summary.Length, Crc32C.Of(summary));
        var run = new Run(this, location, summary);
        Cache.Add(run, writer.Content);
        return run;
    }

    /// <summary>Frees a run (a sequence of index pages) that the index no longer refers to.</summary>
    public void Release(Run run)
    {
        Cache.Release(run);
        if (run.IsSaved) _released.Enqueue((run.Location, checkpoints.Begun));
        else _extents.Free(run.Location.First, run.Location.ExtentPages(PageBytes));
    }

    /// <summary>Returns the unused end of the file to the file system, if it is large.</summary>
    public void Shrink()
    {
        FreeReleased();
        if (_extents.End >= _filePages / 2) return;
        try
        {
            _file!.Truncate((long)_extents.End * PageBytes);
            _filePages = _extents.End;
        }
        catch (IOException failure)
        {
            StoreLogMessages.PagesNotRemoved(logger, failure.Message);
        }
    }

    /// <summary>Reads and verifies consecutive pages of a run.</summary>
    /// <returns>False if the run was released, or if only cached data may be read and the pages are not
    /// cached.</returns>
    /// <exception cref="RecordCorruptException">A page is corrupt or unreadable.</exception>
    public bool TryRead(Run run, int firstPage, Span<byte> pages, DiskAccess access)
    {
        string? problem;
        IOException? cause = null;
        try
        {
            long offset = OffsetOf(run, firstPage);
            if (access == DiskAccess.CachedOnly && !_file!.TryReadWithoutWaiting(pages, offset)) return false;
            problem = access == DiskAccess.Wait && _file!.ReadAt(pages, offset) != pages.Length
                ? $"the file ends before offset {offset + pages.Length}" : Verify(run, firstPage, pages);
        }
        catch (ObjectDisposedException) when (run.IsReleased)
        {
            return false;
        }
        catch (IOException failure)
        {
            (problem, cause) = (failure.Message, failure);
        }
        // Discard the result if the run was released during the read, because another run may have overwritten its
        // space. The barrier keeps the loads of the pages from following that of the flag.
        Volatile.ReadBarrier();
        if (run.IsReleased) return false;
        if (problem is null) return true;
        Discard();
        throw new RecordCorruptException($"{Path}: {problem}; no data is lost, and restarting the node rebuilds the "
            + "index from the records", cause) { IsConfined = true, IsRepairedByReopening = true };
    }

    public long OffsetOf(Run run, int page) => (long)(run.Location.First + page) * PageBytes;

    /// <returns>Null if these consecutive pages of the run are intact, and otherwise the problem.</returns>
    public string? Verify(Run run, int firstPage, ReadOnlySpan<byte> pages)
    {
        for (int page = firstPage; !pages.IsEmpty; page++, pages = pages[PageBytes..])
            if (Crc32C.Of(pages[..PageBytes]) != run.ChecksumOf(page))
                return $"the index page at offset {OffsetOf(run, page)} fails its checksum";
        return null;
    }

    /// <summary>
    /// Makes all index pages that have been written so far durable. Only one checkpoint at a time calls it.
    /// </summary>
    public void Sync()
    {
        long writes = Volatile.Read(ref _writes);
        if (writes == _syncedWrites) return;
        try
        {
            _file!.Sync();
            _syncedWrites = writes;
        }
        catch (IOException)
        {
            // Mark the file as unreliable, so that no checkpoint lists it again. The kernel may have dropped the data
            // that it could not write, so a later successful sync would not prove that the file is durable.
            Volatile.Write(ref _isDiscarded, 1);
            throw;
        }
    }

    /// <summary>
    /// Unlinks the file, so that the pages are rebuilt at the next startup. The open file continues to serve the intact
    /// pages. Any thread may call it.
    /// </summary>
    public void Discard()
    {
        Volatile.Write(ref _isDiscarded, 1);
        try
        {
            if (fileSystem.FileExists(Path)) fileSystem.DeleteFile(Path);
        }
        catch (IOException failure)
        {
            StoreLogMessages.PagesNotRemoved(logger, failure.Message);
        }
    }

    public void Dispose() => _file?.Dispose();

    private long SummaryOffset(RunLocation run) => ((long)run.First + run.Pages) * PageBytes;

    private void FreeReleased()
    {
        while (_released.TryPeek(out var released) && released.Checkpoint < checkpoints.Durable)
            _extents.Free(_released.Dequeue().Run.First, released.Run.ExtentPages(PageBytes));
    }

    /// <returns>Null if the extent was written, and otherwise the reason why it was not.</returns>
    private string? TryWrite(ReadOnlySpan<byte> extent, int first)
    {
        try
        {
            if (_extents.End > _filePages
                && fileSystem.AvailableBytes(directory) < budget.DiskReserveBytes + extent.Length)
                return "the disk is nearly full";
            (_file ??= fileSystem.Open(Path, FileOpen.OpenOrCreate)).WriteAt(extent, (long)first * PageBytes);
        }
        catch (IOException failure)
        {
            return failure.Message;
        }
        _filePages = Math.Max(_filePages, _extents.End);
        Volatile.Write(ref _writes, _writes + 1);
        return null;
    }
}
