namespace KvStore.Storage.Engine;

/// <summary>
/// Collects the first entries of a sort order from entries that arrive in any order. It never holds more than its
/// limits allow, except that it always keeps one entry.
/// </summary>
public sealed class SortedPage(KeySelection selection, ScanOrder order, int limit, long bytesMax)
{
    private readonly PriorityQueue<long, KeyValue> _lastFirst =
        new(Comparer<KeyValue>.Create((x, y) => selection.Compare(y, x, order)));
    private long _bytes;
    /// <summary>
    /// The first entry, in sort order, that did not fit. No entry that sorts after it may be on the page, even if it
    /// has fewer bytes.
    /// </summary>
    private KeyValue? _excluded;

    /// <summary>Whether an entry did not fit.</summary>
    public bool More => _excluded is not null;

    /// <param name="entry">The entry, which needs its value only if the page is sorted by value.</param>
    /// <param name="bytes">The size that the entry counts toward the byte limit.</param>
    public void Add(in KeyValue entry, long bytes)
    {
        if (_excluded is { } excluded && selection.Compare(entry, excluded, order) > 0) return;
        _lastFirst.Enqueue(bytes, entry);
        _bytes += bytes;
        while (_lastFirst.Count > 1 && (_lastFirst.Count > limit || _bytes > bytesMax))
        {
            _lastFirst.TryDequeue(out var freed, out var last);
            (_bytes, _excluded) = (_bytes - freed, last);
        }
    }

    /// <summary>Removes the entries and returns them in order.</summary>
    public List<KeyValue> TakeEntries()
    {
        var entries = new List<KeyValue>(_lastFirst.Count);
        while (_lastFirst.TryDequeue(out _, out var last)) entries.Add(last);
        entries.Reverse();
        return entries;
    }
}
