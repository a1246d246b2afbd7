using KvStore.Storage.Engine;

namespace KvStore.Node.Watches;

/// <summary>
/// Reads the writes of a range in order, and collects the events for each matching watcher. A revision is delivered
/// only after all its writes have been read. Keys are matched first, so that only matching records are read.
/// </summary>
internal sealed class WatchReader(WriteCursor cursor) : IDisposable
{
    /// <summary>Once this many bytes are collected, they are delivered at the next revision boundary.</summary>
    private const int GatheredBytesMax = 128 << 10;
    private const int GatheredEventsMax = 512;

    private readonly List<Watcher> _touched = [];
    private readonly List<Watcher> _found = [];
    private readonly int[] _selected = new int[WriteCursor.PageWritesMax];
    /// <summary>For each selected write, the end index of its watchers in <see cref="_found"/>.</summary>
    private readonly int[] _foundEnds = new int[WriteCursor.PageWritesMax];
    private readonly KeyValue[] _values = new KeyValue[WriteCursor.PageWritesMax];
    private int _selectedCount;
    /// <summary>The bounds of the selected writes whose records are currently in <see cref="_values"/>.</summary>
    private int _readFrom, _readTo;
    private long _gatheredBytes;
    private int _gatheredEvents;
    /// <summary>
    /// The revision of the last examined write. More writes of this revision may follow, until a write of another
    /// revision is seen.
    /// </summary>
    private Revision _open;

    public WriteCursor Cursor { get; } = cursor;

    /// <summary>
    /// Reads about <paramref name="pagesMax"/> pages, or more if that is needed to complete a revision. Afterwards the
    /// cursor is at a revision boundary, all earlier events have been delivered, and no later events have been
    /// collected. Watchers may therefore be added and removed between calls.
    /// </summary>
    /// <returns>Whether all events up to <paramref name="through"/>, a published revision, were delivered.</returns>
    /// <exception cref="SnapshotEndedException">The store has been replaced, or the pin on its history has
    /// expired.</exception>
    /// <exception cref="NodeException">The node has no memory for the events of a revision.</exception>
    public bool Step(IWatchMatcher matcher, Revision through, int pagesMax)
    {
        _open = Cursor.Position;
        for (var page = 0; ; page++)
        {
            var more = Cursor.ReadPage(through);
            Select(matcher);
            var goesOn = Gather(matcher, page < pagesMax ? ReadStopMode.WhenUnwanted : ReadStopMode.AtNextBorder);
            // Clear the values. Otherwise a watcher that waits for its consumer would retain a page of values that no
            // memory budget accounts for.
            _values.AsSpan(0, _selectedCount).Clear();
            if (!goesOn) return false;
            if (more) continue;
            Deliver(matcher, through);
            return true;
        }
    }

    public void Dispose() => Cursor.Dispose();

    private void Select(IWatchMatcher matcher)
    {
        _selectedCount = 0;
        _found.Clear();
        for (var i = 0; i < Cursor.Count; i++)
        {
            var before = _found.Count;
            matcher.Match(Cursor.Key(i), Cursor.IsTombstone(i), _found);
            if (_found.Count == before) continue;
            _selected[_selectedCount] = i;
            _foundEnds[_selectedCount++] = _found.Count;
        }
        Read(from: 0);
    }

    /// <summary>
    /// Reads the records of the next selected writes in one batch, which contains at most one very large record.
    /// </summary>
    private void Read(int from)
    {
        _readFrom = _readTo = from;
        if (from < _selectedCount) _readTo += Cursor.Read(_selected.AsSpan(from.._selectedCount), _values, largeMax: 1);
    }

    private enum ReadStopMode { WhenUnwanted, AtNextBorder }

    /// <summary>
    /// Collects the events of the current page. Returns false if the step must end, in which case the writes after the
    /// last delivery are read again later.
    /// </summary>
    private bool Gather(IWatchMatcher matcher, ReadStopMode end)
    {
        int next = 0, first = 0;
        for (var i = 0; i < Cursor.Count; i++)
        {
            var revision = Cursor.Revision(i);
            var isBorder = revision != _open && _open > Cursor.Position;
            if (isBorder
                && (end == ReadStopMode.AtNextBorder || _gatheredBytes >= GatheredBytesMax
                    || _gatheredEvents >= GatheredEventsMax))
            {
                Deliver(matcher, _open);
                if (end == ReadStopMode.AtNextBorder || !matcher.GoesOn)
                {
                    Cursor.Rewind();
                    return false;
                }
            }
            _open = revision;
            if (next == _selectedCount || _selected[next] != i) continue;
            if (next == _readTo) Read(from: next);
            Gather(i, _values[next - _readFrom], first, _foundEnds[next]);
            first = _foundEnds[next++];
        }
        return true;
    }

    private void Gather(int write, in KeyValue value, int first, int end)
    {
        _found[first].Watch.Budget.RequireRoomToGather(_gatheredBytes);
        WatchEvent? plain = null, full = null;
        for (var i = first; i < end; i++)
        {
            var watcher = _found[i];
            if (value.Modified < watcher.Watch.First) continue;
            var happened = watcher.Watch.Query.Previous == PreviousValueMode.Included
                ? full ??= new WatchEvent(value, Cursor.TryReadPrevious(write, out var previous) ? previous : null)
                : plain ??= new WatchEvent(value, null);
            if (!watcher.HasGathered) _touched.Add(watcher);
            watcher.Gather(happened);
        }
        _gatheredEvents++;
        _gatheredBytes += (full ?? plain)?.Bytes ?? 0;
    }

    private void Deliver(IWatchMatcher matcher, Revision through)
    {
        foreach (var watcher in _touched) matcher.Deliver(watcher, watcher.TakeGathered(through));
        _touched.Clear();
        _gatheredBytes = _gatheredEvents = 0;
        if (through > Cursor.Position) Cursor.MoveTo(through);
    }
}
