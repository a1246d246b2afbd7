namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>Reads several runs as one, in key order. Of the entries of one key, it returns the newest.</summary>
internal sealed class RunMerge
{
    /// <summary>The first <see cref="_count"/> cursors have an entry, and are sorted by its key.</summary>
    private RunCursor[] _cursors = [];
    private int _count;
    private bool _hasMoved;

    public ReadOnlySpan<byte> Key => _cursors[0].Key;
    public ReadOnlySpan<byte> State => _cursors[0].State;
    public bool IsTombstone => PagedVersionCodec.IsTombstone(State);

    /// <summary>Starts before the first key of whole runs, which bypass the cache.</summary>
    public void Open(ReadOnlySpan<Run> runs, RunWriter? batch = null)
    {
        Begin(runs.Length + 1);
        if (batch is not null && _cursors[_count].Open(batch)) Include();
        foreach (var run in runs)
            if (_cursors[_count].Open(run)) Include();
    }

    /// <summary>Starts before the first key that is at least this one.</summary>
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
