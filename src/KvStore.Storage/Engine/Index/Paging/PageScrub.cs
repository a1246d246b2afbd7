using KvStore.Storage.FileSystem;
using KvStore.Storage.Scrubbing;
using KvStore.Storage.Wal;

namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>
/// Verifies the index pages of a store on disk. The upper half of a position is a file number, and the lower half is a
/// page in that file. Run summaries are not scrubbed, because they are kept in memory and verified at startup.
/// </summary>
internal sealed class PageScrub(IFileSystem fileSystem, Func<IEnumerable<PagedKeys>> ranges) : IScrubTarget
{
    private const int FileShift = 32, StepBytes = 4 << 20;

    public long End => ranges().Select(paged => (paged.File.Number + 1) << FileShift).DefaultIfEmpty().Max();

    public ScrubStep Verify(long position)
    {
        var paged = ranges().Where(each => each.File.Number >= position >> FileShift).MinBy(each => each.File.Number);
        if (paged is null) return ScrubStep.Last(0);
        var (file, bytes) = (paged.File, 0L);
        if (file.IsDiscarded) throw new CorruptFileException(file.Path, "an index page is corrupt or unreadable");
        using var buffer = new ReadBuffer();
        var left = paged.Runs.Where(run => PositionOf(file, run) >= position);
        foreach (var run in left.OrderBy(run => run.Location.First))
        {
            if (bytes >= StepBytes) return new ScrubStep(PositionOf(file, run), bytes);
            var pages = buffer.Take(run.Pages * run.PageBytes);
            Verify(file, run, pages);
            bytes += pages.Length;
        }
        return new ScrubStep((file.Number + 1) << FileShift, bytes);
    }

    private static long PositionOf(PageFile file, Run run) => (file.Number << FileShift) + run.Location.First;

    private void Verify(PageFile file, Run run, Span<byte> pages)
    {
        string? problem;
        try
        {
            using var uncached = UncachedReads.Open(fileSystem, file.Path);
            UncachedReads.Fill(uncached, pages, file.OffsetOf(run, 0));
            problem = file.Verify(run, 0, pages);
        }
        catch (CorruptFileException unreadable)
        {
            problem = unreadable.Problem;
        }
        if (problem is null || run.IsReleased) return;
        file.Discard();
        throw new CorruptFileException(file.Path, problem);
    }
}
