namespace KvStore.Storage.Engine;

/// <summary>
/// Reads the keys of [start, end) in a snapshot, filtered by revision or sorted by a field other than the key. Unless
/// it sorts by value, it selects the keys from the index alone and reads only the records that it returns.
/// </summary>
public sealed class FilteredScan(RangeSnapshot snapshot, ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end,
    KeySelection selection, IReadPacer? pacer = null)
{
    /// <summary>The number of keys that pass the filters.</summary>
    public async ValueTask<long> CountAsync()
    {
        var count = 0L;
        foreach (var entry in snapshot.Scan(start, end, content: ScanContent.KeysOnly))
        {
            await PaceAsync(entry.Key.Length + RangeSnapshot.RecordOverheadBytes).ConfigureAwait(false);
            if (Matches(entry)) count++;
        }
        return count;
    }

    /// <summary>Returns one page, as <see cref="RangeSnapshot.ReadPageAsync"/> does.</summary>
    /// <param name="after">The last key of the previous page, or empty. A scan in key order ignores it.</param>
    public async ValueTask<(List<KeyValue> Values, bool More)> ReadPageAsync(ReadOnlyMemory<byte> after,
        ScanOrder order, ScanContent content, int limit, long bytesMax)
    {
        var page = new SortedPage(selection, order, limit, bytesMax);
        var previous = selection.SortBy == SortTarget.Key ? null : Find(after);
        foreach (var (entry, valueBytes) in Candidates(start, end, order))
        {
            var holdsValue = content == ScanContent.KeysAndValues || selection.SortBy == SortTarget.Value;
            var bytes = entry.Key.Length + RangeSnapshot.RecordOverheadBytes + (holdsValue ? valueBytes : 0);
            var isWanted = Matches(entry) && (previous is not { } last || selection.Compare(entry, last, order) > 0);
            // In key order, each wanted value is loaded. Other orders skip most values, unless they sort by them.
            var readsValue = selection.SortBy == SortTarget.Value || (isWanted && selection.SortBy == SortTarget.Key);
            await PaceAsync(readsValue ? bytes : entry.Key.Length + RangeSnapshot.RecordOverheadBytes)
                .ConfigureAwait(false);
            if (!isWanted) continue;
            page.Add(entry, bytes);
            if (page.More && selection.SortBy == SortTarget.Key) break;
        }
        var entries = page.TakeEntries();
        if (content == ScanContent.KeysOnly) entries = entries.ConvertAll(entry => entry with { Value = default });
        else if (selection.SortBy != SortTarget.Value) await snapshot.LoadValuesAsync(entries).ConfigureAwait(false);
        return (entries, page.More);
    }

    private ValueTask PaceAsync(long bytes) => pacer?.AdvanceAsync(bytes) ?? default;

    private bool Matches(KeyValue entry) => selection.Matches(entry);

    private IEnumerable<(KeyValue Entry, int ValueBytes)> Candidates(ReadOnlyMemory<byte> from,
        ReadOnlyMemory<byte> to, ScanOrder order) => selection.SortBy == SortTarget.Value
        ? snapshot.Scan(from, to).Select(entry => (entry, entry.Value.Length))
        : snapshot.KeysWithValueLengths(from, to, order);

    /// <summary>
    /// Looks up a key in the snapshot. Returns null for a key outside the interval, because the caller may lack
    /// permission to read it.
    /// </summary>
    private KeyValue? Find(ReadOnlyMemory<byte> key) =>
        key.IsEmpty || key.Span.SequenceCompareTo(start.Span) < 0
        || !KeyBounds.IsBefore(key.Span, end.Span)
            ? null
            : Candidates(key, (byte[])[.. key.Span, 0], ScanOrder.Ascending)
                .Select(found => (KeyValue?)found.Entry).FirstOrDefault();
}
