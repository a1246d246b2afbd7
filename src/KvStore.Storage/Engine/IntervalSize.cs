using KvStore.Storage.Engine.Index;
using KvStore.Storage.Engine.Index.Paging;

namespace KvStore.Storage.Engine;

/// <summary>Measures the current keys of an interval from the index, without reading any record. Thread-safe.</summary>
public static class IntervalSize
{
    /// <summary>Returns the lengths of each key and its value, in ascending order of the keys.</summary>
    /// <exception cref="SnapshotEndedException">The range was split or dropped, or its store is closed.</exception>
    /// <exception cref="RecordCorruptException">An index page is corrupt.</exception>
    public static IEnumerable<(int KeyBytes, int ValueBytes)> OfEachKey(RangeReader range, KeyBounds keys)
    {
        if (keys.IsEmpty) yield break;
        using var snapshot = range.Snapshot();
        var page = ThreadLocalCache<IndexPage>.Take();
        try
        {
            for (var next = keys.Start.ToArray(); next is not null;)
            {
                next = range.Index.ReadAscending(next, keys.End.Span, snapshot.Revision, page);
                for (var i = 0; i < page.Count; i++) yield return (page.Key(i).Length, page[i].ValueLength);
            }
        }
        finally
        {
            page.Clear();
            ThreadLocalCache<IndexPage>.Return(page);
        }
    }
}
