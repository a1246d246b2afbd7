using System.Buffers.Binary;

namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>
/// An immutable sequence of pages with sorted keys. Only its summary stays in memory: a <see cref="KeyFilter"/>, and
/// the checksum and the lower bound of each page. Any thread may read a run.
/// </summary>
internal sealed class Run(PageFile file, RunLocation location, byte[] summary)
{
    /// <summary>
    /// The summary stores two numbers per page: its checksum, and the offset at which its lower bound ends.
    /// </summary>
    public const int SummaryBytesPerPage = 8;

    private readonly int _filterBytes = KeyFilter.BytesFor(location.Entries);
    private volatile bool _isReleased;

    public RunLocation Location => location;
    public int Pages => location.Pages;
    public int PageBytes => file.PageBytes;

    /// <summary>The cached pages. Only <see cref="PageCache"/> changes the elements.</summary>
    public PageFrame?[] Frames { get; } = new PageFrame?[location.Pages];

    /// <summary>Whether a checkpoint has listed the run. Only the writer uses it.</summary>
    public bool IsSaved { get; set; }

    /// <summary>Set after the run has left its partition, and before its space in the file is reused.</summary>
    public bool IsReleased { get => _isReleased; set => _isReleased = value; }

    public bool MayContain(ulong hash) => KeyFilter.MayContain(summary.AsSpan(0, _filterBytes), hash);

    public uint ChecksumOf(int page) =>
        BinaryPrimitives.ReadUInt32LittleEndian(summary.AsSpan(_filterBytes + page * SummaryBytesPerPage));

    /// <summary>
    /// Returns a page's lower bound, which is above all keys of earlier pages and at most the page's first key. It is
    /// empty for the first page.
    /// </summary>
    public ReadOnlySpan<byte> LowOf(int page) =>
        summary.AsSpan(_filterBytes + Pages * SummaryBytesPerPage)[(page == 0 ? 0 : LowEnd(page - 1))..LowEnd(page)];

    /// <summary>The last page whose lower bound is at most this key.</summary>
    public int PageAt(ReadOnlySpan<byte> key) => LastPage(key, orderMax: 0);

    /// <summary>The last page whose lower bound is below this end, which is unbounded if it is empty.</summary>
    public int PageBelow(ReadOnlySpan<byte> end) => end.IsEmpty ? Pages - 1 : LastPage(end, orderMax: -1);

    /// <summary>
    /// Returns a pinned page. Returns null if the run was released, or if only cached data may be read and the page is
    /// not cached.
    /// </summary>
    /// <exception cref="RecordCorruptException">The page is corrupt or unreadable.</exception>
    public PageFrame? Pin(int page, DiskAccess access)
    {
        if (PageCache.TryPin(this, page) is { } cached) return cached;
        var (frame, isRead) = (file.Cache.Take(PageBytes), false);
        try
        {
            isRead = file.TryRead(this, page, frame.Bytes, access);
        }
        finally
        {
            if (!isRead) file.Cache.Return(frame);
        }
        if (!isRead) return null;
        file.Cache.Install(this, page, frame);
        return frame;
    }

    /// <summary>Copies all pages without adding any to the cache. Returns false if the run was released.</summary>
    /// <exception cref="RecordCorruptException">A page is corrupt or unreadable.</exception>
    public bool TryReadAll(Span<byte> target)
    {
        for (int page = 0; page < Pages; page++, target = target[PageBytes..])
        {
            if (PageCache.TryPin(this, page) is not { } frame) return file.TryRead(this, page, target, DiskAccess.Wait);
            frame.Bytes.CopyTo(target);
            frame.Unpin();
        }
        return true;
    }

    private int LowEnd(int page) => BinaryPrimitives.ReadInt32LittleEndian(
        summary.AsSpan(_filterBytes + page * SummaryBytesPerPage + sizeof(uint)));

    private int LastPage(ReadOnlySpan<byte> key, int orderMax)
    {
        int low = 1, high = Pages;
        while (low < high)
        {
            int middle = (low + high) >>> 1;
            if (LowOf(middle).SequenceCompareTo(key) <= orderMax) low = middle + 1;
            else high = middle;
        }
        return low - 1;
    }
}
