using System.Buffers.Binary;
using System.Runtime.InteropServices;

namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>Builds the pages and the summary of a <see cref="Run"/> in memory, from keys in ascending order.</summary>
internal sealed class RunWriter
{
    private readonly byte[] _lastKey = new byte[IndexBudget.PagedKeyBytesMax];
    private readonly List<ulong> _hashes = [];
    /// <summary>The lower bounds of the pages, one after the other, and where each ends.</summary>
    private readonly List<byte> _lows = [];
    private readonly List<int> _lowEnds = [];
    private byte[] _bytes = [];
    private int _lastKeyLength, _pageEntries, _pageUsed;

    public int PageBytes { get; private set; }
    public int Pages => _lowEnds.Count;
    public int Entries => _hashes.Count;

    /// <summary>The size of the full pages and of the used part of the last one.</summary>
    public int Bytes => Math.Max(0, Pages - 1) * PageBytes + _pageUsed;

    public ReadOnlySpan<byte> Content => _bytes.AsSpan(0, Pages * PageBytes);

    public void Clear(int pageBytes)
    {
        (PageBytes, _lastKeyLength, _pageUsed) = (pageBytes, 0, 0);
        _hashes.Clear();
        _lows.Clear();
        _lowEnds.Clear();
    }

    public void Add(ReadOnlySpan<byte> key, in VersionSlot version)
    {
        Span<byte> state = stackalloc byte[PagedVersionCodec.BytesMax];
        Add(key, state[..PagedVersionCodec.Write(version, state)]);
    }

    public void Add(ReadOnlySpan<byte> key, ReadOnlySpan<byte> state)
    {
        int shared = _pageEntries % PageLayout.RestartInterval == 0 ? 0 : SharedWithLast(key);
        int needed = PageLayout.EntryHeaderBytesMax + key.Length - shared + state.Length
            + PageLayout.TrailerBytes(_pageEntries / PageLayout.RestartInterval + 1);
        if (Pages == 0 || _pageUsed + needed > PageBytes)
        {
            BeginPage(Pages == 0 ? [] : SeparatorBefore(key));
            shared = 0;
        }
        _pageUsed = PageLayout.Append(_bytes.AsSpan((Pages - 1) * PageBytes, PageBytes), _pageEntries++, shared,
            key[shared..], state);
        _hashes.Add(KeyHash.Of(key));
        key.CopyTo(_lastKey);
        _lastKeyLength = key.Length;
    }

    /// <summary>The shortest prefix of the next key that is greater than all keys so far.</summary>
    public ReadOnlySpan<byte> SeparatorBefore(ReadOnlySpan<byte> key) => key[..(SharedWithLast(key) + 1)];

    /// <summary>Returns the run as it is stored: its pages, its summary, and zeros up to a whole page.</summary>
    public ReadOnlySpan<byte> Finish(out byte[] summary)
    {
        int filterBytes = KeyFilter.BytesFor(Entries), lowsAt = filterBytes + Pages * Run.SummaryBytesPerPage;
        summary = new byte[lowsAt + _lows.Count];
        foreach (ulong hash in _hashes) KeyFilter.Add(summary.AsSpan(0, filterBytes), hash);
        for (int page = 0; page < Pages; page++)
        {
            var fields = summary.AsSpan(filterBytes + page * Run.SummaryBytesPerPage);
            BinaryPrimitives.WriteUInt32LittleEndian(fields, Crc32C.Of(Content.Slice(page * PageBytes, PageBytes)));
            BinaryPrimitives.WriteInt32LittleEndian(fields[sizeof(uint)..], _lowEnds[page]);
        }
        CollectionsMarshal.AsSpan(_lows).CopyTo(summary.AsSpan(lowsAt));
        int summaryPages = (summary.Length + PageBytes - 1) / PageBytes;
        summary.CopyTo(Extend(summaryPages));
        return _bytes.AsSpan(0, (Pages + summaryPages) * PageBytes);
    }

    private int SharedWithLast(ReadOnlySpan<byte> key) => key.CommonPrefixLength(_lastKey.AsSpan(0, _lastKeyLength));

    private void BeginPage(ReadOnlySpan<byte> low)
    {
        Extend(pages: 1);
        _lows.AddRange(low);
        _lowEnds.Add(_lows.Count);
        _pageEntries = 0;
    }

    /// <summary>Returns zeroed space after the last page.</summary>
    private Span<byte> Extend(int pages)
    {
        int end = (Pages + pages) * PageBytes;
        if (_bytes.Length < end) Array.Resize(ref _bytes, Math.Max(end, 2 * _bytes.Length));
        var room = _bytes.AsSpan((Pages * PageBytes)..end);
        room.Clear();
        return room;
    }
}
