namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>
/// Reads the entries of one run in order, from its own copy of the run's pages. If the run is released meanwhile, the
/// cursor stops early, which the caller detects through <see cref="PartitionView.IsCurrent"/>.
/// </summary>
internal sealed class RunCursor
{
    private readonly byte[] _key = new byte[IndexBudget.PagedKeyBytesMax];
    private byte[] _bytes = [];
    /// <summary>
    /// The run from which pages are read on demand. Null if <see cref="_bytes"/> already contains all of its pages.
    /// </summary>
    private Run? _run;
    private int _pageBytes, _page, _pages, _at, _end, _keyLength, _stateBytes;

    public ReadOnlySpan<byte> Key => _key.AsSpan(0, _keyLength);
    public ReadOnlySpan<byte> State => _bytes.AsSpan(_at - _stateBytes, _stateBytes);

    /// <summary>Moves to the first entry of a run that is still being built.</summary>
    public bool Open(RunWriter run)
    {
        run.Content.CopyTo(Begin(null, run.PageBytes, run.Pages, run.Content.Length));
        return MoveNext();
    }

    /// <summary>Reads a whole run at once, and moves to its first entry.</summary>
    public bool Open(Run run) =>
        run.TryReadAll(Begin(null, run.PageBytes, run.Pages, run.Pages * run.PageBytes)) && MoveNext();

    /// <summary>Moves to the first entry whose key is at least this one, and reads pages through the cache.</summary>
    public bool Seek(Run run, ReadOnlySpan<byte> key)
    {
        var page = Begin(run, run.PageBytes, run.Pages, run.PageBytes);
        if (!TryEnter(run.PageAt(key))) return false;
        _at = PageLayout.RestartAt(page, key);
        while (MoveNext())
            if (Key.SequenceCompareTo(key) >= 0) return true;
        return false;
    }

    public bool MoveNext()
    {
        if (_at == _end && (_page + 1 == _pages || !TryEnter(_page + 1))) return false;
        var suffix = PageLayout.Read(_bytes, ref _at, out int shared, out _stateBytes);
        suffix.CopyTo(_key.AsSpan(shared));
        _keyLength = shared + suffix.Length;
        return true;
    }

    /// <summary>Forgets the run, so that an idle cursor keeps no store alive.</summary>
    public void Close() => _run = null;

    private Span<byte> Begin(Run? run, int pageBytes, int pages, int bytes)
    {
        (_run, _pageBytes, _pages, _page, _at, _end) = (run, pageBytes, pages, -1, 0, 0);
        if (_bytes.Length < bytes) _bytes = new byte[Math.Max(bytes, 2 * _bytes.Length)];
        return _bytes.AsSpan(0, bytes);
    }

    private bool TryEnter(int page)
    {
        if (_run is not null)
        {
            if (_run.Pin(page, DiskAccess.Wait) is not { } frame) return false;
            frame.Bytes.CopyTo(_bytes, 0);
            frame.Unpin();
        }
        (_page, _at) = (page, _run is null ? page * _pageBytes : 0);
        _end = _at + PageLayout.EndOf(_bytes.AsSpan(_at, _pageBytes));
        return true;
    }
}
