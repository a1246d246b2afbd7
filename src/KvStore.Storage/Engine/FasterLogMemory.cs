using System.Numerics;
using System.Runtime.CompilerServices;
using FASTER.core;
using KvStore.Storage.Engine.Pages;
using KvStore.Storage.FileSystem;

namespace KvStore.Storage.Engine;

/// <summary>
/// The memory that one store's log grows into. FASTER clears a page's memory in the moment in which an append comes to
/// it, which then waits for up to 10 ms, or all of it when the store opens. So FASTER gets its pages untouched, which
/// costs nothing, and another thread touches them a step ahead of the log's end
/// (docs/internals/decisions/record-store.md).
/// </summary>
internal sealed class FasterLogMemory
{
    public const int PagesMin = 2;
    /// <summary>
    /// What the processor maps at once where the kernel takes the advice: 0.2 ms to touch instead of 4.6.
    /// </summary>
    private const int StepBytesMax = 2 << 20;
    /// <summary>What direct writes need a page's memory to begin at; no processor maps less at once.</summary>
    private const int BlockBytes = 4096;

    private readonly int _pageBytes;
    private readonly int _stepBytes;
    private readonly int _bufferPages;
    /// <summary>
    /// The apply thread's, as all below. Held until they are touched, so that the collector leaves them.
    /// </summary>
    private readonly Queue<(byte[] Array, long Start)> _ahead = [];
    /// <summary>Up to this address of the log memory was asked for.</summary>
    private long _taken;
    private long _pageEnd;
    /// <summary>The pages that the log may take. Only <see cref="Resize"/> changes it, on any thread.</summary>
    private volatile int _pages;

    private FasterLogMemory(FasterOptions options, long end)
    {
        var pageBytes = options.PageBytes;
        (_pageBytes, _stepBytes, _taken) = (pageBytes, Math.Min(StepBytesMax, pageBytes), end);
        (_pages, _bufferPages) = (PagesOf(options), BufferPagesOf(options));
        _pageEnd = (end / pageBytes + 1) * pageBytes;
    }

    /// <summary>
    /// A page stays in memory until it is written: with more of them under way the log would take more memory than it
    /// may. A buffer that is used whole is FASTER's own limit.
    /// </summary>
    public int UnwrittenMax => _pages == _bufferPages ? int.MaxValue : Math.Max(FullPages - 1, 1);

    /// <summary>
    /// The filled pages that stay in memory. Beside the page that is being filled, the next one is already there, and
    /// one more is on its way from the oldest place to the newest.
    /// </summary>
    private int FullPages => FullPagesOf(_pages, _bufferPages);

    /// <inheritdoc cref="FullPages"/>
    public static int FullPagesOf(FasterOptions options) => FullPagesOf(PagesOf(options), BufferPagesOf(options));

    private static int FullPagesOf(int pages, int bufferPages) =>
        pages == bufferPages ? bufferPages - 1 : Math.Max(pages - 3, 1);

    /// <summary>
    /// Whole pages, as many as the setting has room for. With three FASTER would write the page before the newest one
    /// out of memory at once: no better than two.
    /// </summary>
    public static int PagesOf(FasterOptions options) =>
        options.MemoryBytes / options.PageBytes is > PagesMin + 1 and var pages ? (int)pages : PagesMin;

    /// <summary>Pages of FASTER's circular buffer, a power of two.</summary>
    public static int BufferPagesOf(FasterOptions options) =>
        (int)BitOperations.RoundUpToPowerOf2((uint)PagesOf(options));

    /// <summary>
    /// Holds the store to its memory, and readies the part that the log has not come to yet. Before anything is
    /// appended.
    /// </summary>
    public static FasterLogMemory Take(FasterKV<RecordId, SpanByte> store, FasterOptions options)
    {
        var end = store.Log.TailAddress;
        var memory = new FasterLogMemory(options, end);
        var (pages, buffer, full) = (memory._pages, memory._bufferPages, memory.FullPages);
        var faster = new FasterPages(store);
        var (first, oldest) = (end / options.PageBytes, store.Log.HeadAddress / options.PageBytes);
        // A longer log has its memory already.
        if (first - oldest <= full) memory.Prepare(faster, first, oldest + pages - 1, end);
        if (full < buffer - 1) store.Log.SetEmptyPageCount(buffer - 1 - full, wait: true);
        faster.KeepUnused(pages);
        memory.Reach(end);
        return memory;
    }

    /// <summary>
    /// Changes the memory of an open store. FASTER's buffer cannot grow, so the store takes at most the next power of
    /// two of its first share until it is opened again. Pages beyond a smaller share are evicted as soon as they are on
    /// disk, and left to the garbage collector.
    /// </summary>
    public void Resize(FasterKV<RecordId, SpanByte> store, StorePages writes, FasterOptions options)
    {
        var pages = Math.Min(PagesOf(options), _bufferPages);
        if (pages == _pages) return;
        _pages = pages;
        writes.HoldAtMost(FasterSizes.HeldPagesMax(options with { MemoryBytes = (long)pages * _pageBytes }));
        new FasterPages(store).KeepUnused(PagesMin);
        store.Log.SetEmptyPageCount(_bufferPages - 1 - FullPages, wait: false);
    }

    /// <summary>
    /// Closes the store and returns its pages to the operating system. The garbage collector would keep them resident,
    /// because it does not compact pinned arrays. No page may be in use for a read or a write.
    /// </summary>
    public void Release(FasterKV<RecordId, SpanByte> store, Action close)
    {
        var faster = new FasterPages(store);
        var pages = faster.Arrays.Zip(faster.Starts).Where(page => page is (not null, not 0)).ToList();
        close();
        foreach (var (array, start) in pages)
        {
            GiveBack(start, start + _pageBytes);
            GC.KeepAlive(array);
        }
    }

    /// <summary>The log ends there: the memory behind it is made ready.</summary>
    public void Reach(long end)
    {
        while (end + _stepBytes > _taken)
        {
            if (!_ahead.TryPeek(out var page))
            {
                _taken = long.MaxValue;
                return;
            }

            var from = _taken;
            _taken = (from / _stepBytes + 1) * _stepBytes;
            if (_taken % _pageBytes == 0) _ahead.Dequeue();
            var (offset, length) = ((int)(from % _pageBytes), (int)(_taken - from));
            DiskThreads.Queue(() => Touch(page, offset, length));
        }
    }

    /// <summary>Whether the log has come to another page since it was last asked.</summary>
    public bool IsOnNextPage(long end)
    {
        if (end < _pageEnd) return false;
        _pageEnd = (end / _pageBytes + 1) * _pageBytes;
        return true;
    }

    private void Prepare(FasterPages faster, long first, long last, long end)
    {
        for (var page = first; page <= last; page++)
        {
            var place = (int)(page % faster.Arrays.Length);
            var used = page == first ? end % _pageBytes : 0;
            if (faster.Arrays[place] is null)
            {
                var made = GC.AllocateArray<byte>(_pageBytes + 2 * BlockBytes, pinned: true);
                faster.Add(place, made, AlignUp(AddressOf(made)));
            }

            // A new array is resident too if the garbage collector has reused and cleared the memory of an earlier one.
            GiveBack(faster.Starts[place] + used, faster.Starts[place] + _pageBytes);
            if (OperatingSystem.IsLinux())
                _ = Libc.AdviseMemory((nint)faster.Starts[place], _pageBytes, Libc.AdviseHugePage);
            _ahead.Enqueue((faster.Arrays[place]!, faster.Starts[place]));
        }
    }

    /// <summary>Returns whole pages to the operating system, which supplies zeros at their next use.</summary>
    public static void GiveBack(long from, long to)
    {
        long page = Environment.SystemPageSize;
        (from, to) = ((from + page - 1) & -page, to & -page);
        if (OperatingSystem.IsLinux() && from < to)
            _ = Libc.AdviseMemory((nint)from, (nint)(to - from), Libc.AdviseNotNeeded);
    }

    /// <summary>Changes nothing, whatever the apply thread writes there meanwhile.</summary>
    private static unsafe void Touch((byte[] Array, long Start) page, int offset, int length)
    {
        for (var at = AlignUp(page.Start + offset); at < page.Start + offset + length;
             at += BlockBytes)
            Interlocked.Add(ref *(int*)at, 0);
        GC.KeepAlive(page.Array);
    }

    private static unsafe long AddressOf(byte[] pinned) => (long)Unsafe.AsPointer(ref pinned[0]);

    private static long AlignUp(long address) => (address + BlockBytes - 1) & -BlockBytes;
}
