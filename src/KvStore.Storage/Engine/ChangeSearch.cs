using KvStore.Storage.Engine.Index;

namespace KvStore.Storage.Engine;

/// <summary>
/// Determines whether a key interval had a put or a delete after one revision and up to another. Either a search over
/// the interval's keys or a search over the range's writes between the revisions can answer that. The two searches
/// alternate, so the cost is about twice that of the shorter one.
/// </summary>
/// <remarks>
/// All replicas must count the same number of search steps, because a transaction that takes too many is rejected. A
/// tombstone at or before the compaction revision is therefore not counted: whether it is still in the index depends on
/// the readers of each replica.
/// </remarks>
/// <param name="index">The range's index. The caller prevents it from dropping any write after <c>since</c>.</param>
/// <param name="start">The first key of the interval.</param>
/// <param name="end">The exclusive end of the interval, or empty for the end of the range.</param>
/// <param name="since">Writes at or before this revision are not changes.</param>
/// <param name="through">Writes after this revision are not changes.</param>
internal sealed class ChangeSearch(RangeIndex index, ReadOnlyMemory<byte> start, ReadOnlyMemory<byte> end,
    Revision since, Revision through)
{
    /// <summary>
    /// The number of keys that are examined before the search over the writes starts. A short interval is therefore
    /// answered without seeking to the revision in the journal.
    /// </summary>
    private const int KeysBeforeFirstWrite = 64;

    /// <param name="compacted">The range's compaction revision.</param>
    /// <param name="visit">Called once for each step.</param>
    public bool FindsChange(Revision compacted, Action? visit)
    {
        using var keys = KeysChanged(compacted).GetEnumerator();
        using var writes = WritesInInterval().GetEnumerator();
        for (var step = 0L; ; step++)
        {
            if (!keys.MoveNext()) return false;
            visit?.Invoke();
            if (keys.Current) return true;
            if (step < KeysBeforeFirstWrite) continue;
            if (!writes.MoveNext()) return false;
            if (writes.Current) return true;
        }
    }

    /// <summary>For each key of the interval, whether its last write is a change.</summary>
    private IEnumerable<bool> KeysChanged(Revision compacted)
    {
        var page = new IndexPage { TombstonesAfter = compacted.Value };
        for (var next = start.ToArray(); next is not null;)
        {
            next = index.ReadAscending(next, end.Span, through, page);
            for (var i = 0; i < page.Count; i++) yield return page[i].Modified > since.Value;
        }
    }

    /// <summary>For each write between the revisions, whether its key is in the interval.</summary>
    private IEnumerable<bool> WritesInInterval()
    {
        var (page, place) = (new IndexPage(), index.Resident.JournalStart);
        for (var more = true; more;)
        {
            more = index.Resident.ReadJournal(ref place, since, through, page);
            for (var i = 0; i < page.Count; i++) yield return Contains(page.Key(i));
        }
    }

    private bool Contains(ReadOnlySpan<byte> key) => new KeyBounds(start, end).Contains(key);
}
