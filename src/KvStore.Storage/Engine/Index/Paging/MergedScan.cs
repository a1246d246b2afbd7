namespace KvStore.Storage.Engine.Index.Paging;

/// <summary>
/// Reads the next keys of a scan from both the in-memory and the paged part of a range's index. It reads a page of
/// candidates from one partition, and then the in-memory keys of the same interval. If a key is in both, the in-memory
/// entry takes precedence.
/// </summary>
/// <remarks>
/// Concurrent writes cannot hide a key. If a key is loaded into memory during the read, it is found with the same
/// version either in memory or among the candidates. If a key is moved out of memory, its partition's pages are
/// replaced first, which the read detects and then starts again. On Arm64, the stores that remove a key from
/// memory are releases or follow a write barrier, and <see cref="PartitionView.IsCurrent"/> begins with a read barrier.
/// </remarks>
internal sealed class MergedScan
{
    private readonly RunMerge _merge = new();
    /// <summary>
    /// The candidates from the index pages are in ascending order. The keys from memory are in the order of the scan.
    /// </summary>
    private readonly IndexPage _candidates = new(), _resident = new();
    private readonly ulong[] _hashes = new ulong[Leaf.Capacity];

    /// <inheritdoc cref="KeyIndex.ReadAscending"/>
    public byte[]? ReadAscending(KeyIndex resident, PagedKeys paged, ReadOnlySpan<byte> from, ReadOnlySpan<byte> end,
        Revision at, IndexPage page)
    {
        var bounds = paged.Bounds;
        from = bounds.ClipStart(from);
        end = bounds.ClipEnd(end);
        _resident.TombstonesAfter = page.TombstonesAfter;
        while (true)
        {
            var view = paged.ViewAt(from);
            byte[]? next = view.High;
            Seek(view, from);
            while (_merge.MoveNext() && KeyBounds.IsBefore(_merge.Key, end))
            {
                if (_merge.IsTombstone) continue;
                if (_candidates.IsFull)
                {
                    next = _merge.Key.ToArray();
                    break;
                }
                _candidates.Add(PagedVersionCodec.Read(_merge.State), _merge.Key);
            }
            if (next is not null && !KeyBounds.IsBefore(next, end)) next = null;
            next = resident.ReadAscending(from, next is null ? end : next, at, _resident) ?? next;
            next = Combine(resident, next, ScanOrder.Ascending, at, page);
            _resident.Clear();
            if (view.IsCurrent) return next;
        }
    }

    /// <inheritdoc cref="KeyIndex.ReadDescending"/>
    public byte[]? ReadDescending(KeyIndex resident, PagedKeys paged, ReadOnlySpan<byte> start, byte[]? before,
        Revision at, IndexPage page)
    {
        var bounds = paged.Bounds;
        start = bounds.ClipStart(start);
        if (!KeyBounds.Reaches(bounds.End.Span, before)) before = bounds.End.ToArray();
        _resident.TombstonesAfter = page.TombstonesAfter;
        while (true)
        {
            var view = paged.ViewBelow(before);
            // An index page can be read only forwards, so a descending scan must choose a start key. Take the last page
            // that each run (sorted sequence of pages) has in the interval, and start at the highest lower bound of
            // those pages. At most one page of each run is then read.
            var from = Later(view.Partition.Low, start);
            bool hasKeys = view.Partition.Keys > 0;
            if (hasKeys) foreach (var run in view.Runs) from = Later(from, run.LowOf(run.PageBelow(before)));
            byte[]? next = from.SequenceEqual(start) ? null : from.ToArray();
            _candidates.Clear();
            _merge.Seek(hasKeys ? view.Runs : [], from);
            while (_merge.MoveNext() && KeyBounds.IsBefore(_merge.Key, before))
            {
                if (_merge.IsTombstone) continue;
                if (_candidates.IsFull)
                {
                    _candidates.Clear();
                    next = _merge.Key.ToArray();
                }
                _candidates.Add(PagedVersionCodec.Read(_merge.State), _merge.Key);
            }
            next = resident.ReadDescending(next is null ? start : next, before, at, _resident) ?? next;
            next = Combine(resident, next, ScanOrder.Descending, at, page);
            _resident.Clear();
            if (view.IsCurrent) return next;
        }
    }

    private static ReadOnlySpan<byte> Later(ReadOnlySpan<byte> one, ReadOnlySpan<byte> other) =>
        one.SequenceCompareTo(other) >= 0 ? one : other;

    private void Seek(PartitionView view, ReadOnlySpan<byte> from)
    {
        _candidates.Clear();
        _merge.Seek(view.Partition.Keys > 0 ? view.Runs : [], from);
    }

    /// <summary>Fills the page with the keys before <paramref name="next"/>, and returns where to continue.</summary>
    private byte[]? Combine(KeyIndex resident, byte[]? next, ScanOrder order, Revision at, IndexPage page)
    {
        _merge.Close();
        page.Clear();
        for (int i = 0; i < _candidates.Count; i++) _hashes[i] = KeyHash.Of(_candidates.Key(i));
        resident.Touch(_hashes.AsSpan(0, _candidates.Count));
        bool isAscending = order == ScanOrder.Ascending;
        int step = isAscending ? 1 : -1, candidate = isAscending ? 0 : _candidates.Count - 1;
        for (int own = 0; ;)
        {
            bool hasCandidate = (uint)candidate < (uint)_candidates.Count
                && (next is null || _candidates.Key(candidate).SequenceCompareTo(next) < 0 == isAscending);
            if (!hasCandidate && own == _resident.Count) return next;
            int first = !hasCandidate ? -1 : own == _resident.Count ? 1
                : step * _resident.Key(own).SequenceCompareTo(_candidates.Key(candidate));
            var key = first <= 0 ? _resident.Key(own) : _candidates.Key(candidate);
            if (page.IsFull) return (isAscending ? key : page.Key(page.Count - 1)).ToArray();
            if (first <= 0) page.Add(_resident[own++], key);
            else AddCandidate(resident, candidate, at, page);
            if (first >= 0) candidate += step;
        }
    }

    private void AddCandidate(KeyIndex resident, int candidate, Revision at, IndexPage page)
    {
        var key = _candidates.Key(candidate);
        var presence = resident.Find(key, _hashes[candidate], at, out var version);
        if (presence == KeyPresence.NoEntry) version = _candidates[candidate];
        if (presence != KeyPresence.NoVersion && version.Modified <= at.Value && page.Takes(version))
            page.Add(version, key);
    }
}
