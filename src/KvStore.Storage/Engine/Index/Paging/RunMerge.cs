namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>
/// Merges several runs (sorted sequences of index pages) in key order. If several runs contain a key, it returns only
/// the newest entry.
/// </summary>
internal sealed class RunMerge
{
    /// <summary>The first <see cref="_count"/> cursors have an entry, and are sorted by its key.</summary>
    private RunCursor[] _cursors = [];
    private int _count;
    private bool _hasMoved;

    public ReadOnlySpan<byte> Key => _cursors[0].Key;
    public ReadOnlySpan<byte> State => _cursors[0].State;
    public bool IsTombstone => PagedVersionCodec.IsTombstone(State);

    /// <summary>
    /// Reads the runs completely, bypassing the cache, and positions the merge before their first key.
    /// </summary>
    public void Open(ReadOnlySpan<Run> runs, RunWriter? batch = null)
    {
        Begin(runs.Length + 1);
        if (batch is not null && _cursors[_count].Open(batch)) Include();
        foreach (var run in runs)
            if (_cursors[_count].Open(run)) Include();
    }

    /// <summary>Positions the merge before the first key that is greater than or equal to the given key.</summary>
    public void Seek(ReadOnlySpan<Run> runs, ReadOnlySpan<byte> key)
    {
        Begin(runs.Length);
        foreach (var run in runs)
            if (_cursors[_count].Seek(run, key)) Include();
    }

    public bool MoveNext()
    {
        if (_hasMoved && _count > 0) Advance(0);
        _hasMoved = true;
        while (_count > 1 && _cursors[0].Key.SequenceEqual(_cursors[1].Key))
        {
            if (PagedVersionCodec.Read(_cursors[1].State).IsAfter(PagedVersionCodec.Read(_cursors[0].State))) Swap(0);
            Advance(1);
        }
        return _count > 0;
    }

    /// <inheritdoc cref="RunCursor.Close"/>
    public void Close()
    {
        foreach (var cursor in _cursors) cursor.Close();
    }

    private void Begin(int cursors)
    {
        while (_cursors.Length < cursors) _cursors = [.. _cursors, new RunCursor()];
        (_count, _hasMoved) = (0, false);
    }

    private void Include()
    {
        for (int at = _count++ - 1; at >= 0 && IsOutOfOrder(at); at--) Swap(at);
    }

    private void Advance(int at)
    {
        bool hasEntry = _cursors[at].MoveNext();
        for (; at + 1 < _count && (!hasEntry || IsOutOfOrder(at)); at++) Swap(at);
        if (!hasEntry) _count--;
    }

    private bool IsOutOfOrder(int at) => _cursors[at].Key.SequenceCompareTo(_cursors[at + 1].Key) > 0;

    private void Swap(int at) => (_cursors[at], _cursors[at + 1]) = (_cursors[at + 1], _cursors[at]);
}
