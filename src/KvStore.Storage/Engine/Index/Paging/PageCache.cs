namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>
/// The cached index pages of a node, evicted by the clock algorithm. Every page is on disk before it is cached, so an
/// eviction writes nothing. Frames are reused, so a miss creates no garbage. Thread-safe.
/// </summary>
/// <remarks>
/// A cache hit takes no lock. The reader first pins the frame and then checks that the page's run still refers to it.
/// An eviction first clears that reference and then claims the frame only if it is not pinned. In a race, either the
/// reader sees the cleared reference or the eviction sees the pin. This needs a full barrier between the store and the
/// load on each side, which the interlocked operations on the pin count provide, also on Arm64.
/// </remarks>
internal sealed class PageCache
{
    /// <summary>The number of free frames that are kept for the pages that later merges write.</summary>
    private const int SpareFrames = 512;
    private const int FrameOverheadBytes = 96, RunOverheadBytes = 160;

    private readonly Lock _lock = new();
    private readonly List<PageFrame> _frames = [];
    private readonly Stack<PageFrame> _free = [];
    private int _hand;
    private long _limitBytes, _bytes, _summaryBytes, _absentPages;

    /// <summary>The memory of all frames.</summary>
    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>
    /// The memory of the summaries (Bloom filters, page bounds and checksums) of all runs. It cannot be evicted.
    /// </summary>
    public long SummaryBytes => Volatile.Read(ref _summaryBytes);

    /// <summary>The number of pages that are only on disk.</summary>
    public long AbsentPages => Volatile.Read(ref _absentPages);

    public static PageFrame? TryPin(Run run, int page)
    {
        if (Volatile.Read(ref run.Frames[page]) is not { } frame) return null;
        frame.Pin();
        if (Volatile.Read(ref run.Frames[page]) != frame)
        {
            frame.Unpin();
            return null;
        }
        frame.IsReferenced = true;
        return frame;
    }

    /// <summary>Registers a new run, and caches as many of its pages as fit without an eviction.</summary>
    /// <param name="pages">The run's pages, or empty if they have not been read.</param>
    public void Add(Run run, ReadOnlySpan<byte> pages)
    {
        lock (_lock)
        {
            _summaryBytes += SummaryBytesOf(run);
            _absentPages += run.Pages;
        }
        for (int page = 0; page < pages.Length / run.PageBytes; page++)
        {
            PageFrame? frame;
            lock (_lock) frame = ClaimFree() ?? (HasRoom(run.PageBytes) ? NewFrame(run.PageBytes) : null);
            if (frame is null) return;
            pages.Slice(page * run.PageBytes, run.PageBytes).CopyTo(frame.Bytes);
            Install(run, page, frame);
            frame.Unpin();
        }
    }

    /// <summary>Marks a run as released, and frees its frames.</summary>
    public void Release(Run run)
    {
        lock (_lock)
        {
            run.IsReleased = true;
            foreach (var frame in run.Frames)
            {
                if (frame is null) continue;
                Detach(frame);
                _free.Push(frame);
            }
            _summaryBytes -= SummaryBytesOf(run);
            _absentPages -= run.Pages;
        }
    }

    /// <summary>
    /// Returns a pinned frame to read into. The cache exceeds its limit only if all frames are pinned.
    /// </summary>
    public PageFrame Take(int pageBytes)
    {
        lock (_lock) return ClaimFree() ?? (HasRoom(pageBytes) ? null : Evict()) ?? NewFrame(pageBytes);
    }

    /// <summary>Takes back a frame that was not filled.</summary>
    public void Return(PageFrame frame)
    {
        lock (_lock)
        {
            frame.Unpin();
            _free.Push(frame);
        }
    }

    /// <summary>Caches a filled frame, unless another reader was faster. The caller keeps its pin.</summary>
    public void Install(Run run, int page, PageFrame frame)
    {
        lock (_lock)
        {
            if (run.IsReleased || run.Frames[page] is not null)
            {
                _free.Push(frame);
                return;
            }
            (frame.Run, frame.Page, frame.IsReferenced) = (run, page, false);
            Volatile.Write(ref run.Frames[page], frame);
            _absentPages--;
        }
    }

    /// <summary>Changes the limit, and leaves the frames beyond it to the garbage collector.</summary>
    public void Limit(long bytes)
    {
        lock (_lock)
        {
            _limitBytes = bytes;
            while ((_bytes > bytes || _free.Count > SpareFrames)
                && (ClaimFree() ?? (_bytes > bytes ? Evict() : null)) is { } frame)
            {
                var last = _frames[^1];
                (_frames[frame.Position], last.Position) = (last, frame.Position);
                _frames.RemoveAt(_frames.Count - 1);
                _bytes -= frame.Bytes.Length + FrameOverheadBytes;
            }
        }
    }

    private static long SummaryBytesOf(Run run) =>
        RunOverheadBytes + run.Location.SummaryBytes + (long)run.Pages * IntPtr.Size;

    private bool HasRoom(int pageBytes) => _bytes + pageBytes + FrameOverheadBytes <= _limitBytes;

    /// <summary>
    /// Claims a free frame, or returns null. A free frame that a reader still pins is skipped and left to the clock
    /// algorithm, which runs only if no frame is free.
    /// </summary>
    private PageFrame? ClaimFree()
    {
        while (_free.TryPop(out var frame))
            if (frame.TryClaim()) return frame;
        return null;
    }

    private PageFrame? Evict()
    {
        for (int left = 2 * _frames.Count; left > 0; left--)
        {
            if (++_hand >= _frames.Count) _hand = 0;
            var frame = _frames[_hand];
            if (frame.IsPinned) continue;
            if (frame is { IsReferenced: true, Run: not null })
            {
                frame.IsReferenced = false;
                continue;
            }
            Detach(frame);
            if (frame.TryClaim()) return frame;
        }
        return null;
    }

    private void Detach(PageFrame frame)
    {
        if (frame.Run is not { } run) return;
        Volatile.Write(ref run.Frames[frame.Page], null);
        frame.Run = null;
        _absentPages++;
    }

    private PageFrame NewFrame(int pageBytes)
    {
        _frames.Add(new PageFrame(pageBytes) { Position = _frames.Count });
        _bytes += pageBytes + FrameOverheadBytes;
        return _frames[^1];
    }
}
