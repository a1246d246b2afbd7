namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>The memory of one page in the <see cref="PageCache"/>. It is created pinned.</summary>
internal sealed class PageFrame(int pageBytes)
{
    private int _pins = 1;

    public byte[] Bytes { get; } = GC.AllocateUninitializedArray<byte>(pageBytes);

    /// <summary>
    /// The run whose page the frame holds, if any. The cache's lock guards this property and the next two.
    /// </summary>
    public Run? Run { get; set; }
    public int Page { get; set; }
    /// <summary>The frame's index in the cache's list of frames.</summary>
    public int Position { get; set; }

    /// <summary>Whether the page has been read since the clock last passed it.</summary>
    public bool IsReferenced { get; set; }

    public bool IsPinned => Volatile.Read(ref _pins) != 0;

    public void Pin() => Interlocked.Increment(ref _pins);

    public void Unpin() => Interlocked.Decrement(ref _pins);

    /// <summary>Pins the frame if no reader has it.</summary>
    public bool TryClaim() => Interlocked.CompareExchange(ref _pins, 1, 0) == 0;
}
