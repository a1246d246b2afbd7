using KvStore.StateMachine.Ranges;
using KvStore.Storage.Engine;

namespace KvStore.Node.Watches;

/// <summary>Finds the position in a range's history at which a watch starts. Thread-safe.</summary>
internal static class WatchCursors
{
    /// <exception cref="NodeException">The start revision is compacted or in the future.</exception>
    public static WriteCursor Open(WatchQuery query, OwnedRange owned)
    {
        Revision? from = query.From is { } first
            ? owned.StoredRevision(new KeyBounds(query.Start, query.End), new Revision(first.Value - 1)).Next
            : null;
        if (from < owned.ReadFloor && owned.ReadFloor > owned.Store.CompactRevision)
            throw new NodeException(Compacted(from.Value, new Revision(owned.ReadFloor.Value - 1)));
        // If the start revision is in the future, open the cursor at the range's current revision. The watch then skips
        // events until it reaches its start revision.
        return query.AllowsFuture && from > owned.Store.Revision.Next
            ? OpenCursorBefore(owned.Store, from.Value) : OpenCursor(owned.Store, from);
    }

    public static NodeError Compacted(Revision asked, Revision compacted) =>
        new(NodeErrorCode.Compacted,
            $"revision {asked} has been compacted; the oldest revision that can be watched is {compacted.Next}")
        {
            CompactRevision = compacted,
        };

    /// <summary>
    /// Opens a cursor before a future revision, even if the range reaches that revision while the cursor is being
    /// opened.
    /// </summary>
    private static WriteCursor OpenCursorBefore(RangeReader store, Revision first)
    {
        var cursor = OpenCursor(store, null);
        if (cursor.Position < first) return cursor;
        cursor.Dispose();
        return OpenCursor(store, first);
    }

    private static WriteCursor OpenCursor(RangeReader store, Revision? from)
    {
        while (true)
        {
            var newest = store.Revision;
            if (from is { } asked && asked.Value > newest.Value + 1)
                throw new NodeException(NodeErrorCode.FutureRevision,
                    $"from_revision: revision {asked} has not been reached; the newest is {newest}");
            try
            {
                return store.ReadWrites(from is { } first ? new Revision(first.Value - 1) : newest);
            }
            catch (CompactedException) when (from is null)
            {
                // A concurrent compaction has passed that revision, so retry with the current revision.
                continue;
            }
            catch (CompactedException gone)
            {
                throw new NodeException(Compacted(from!.Value, gone.Compacted));
            }
        }
    }
}
