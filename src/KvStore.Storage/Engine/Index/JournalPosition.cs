namespace KvStore.Storage.Engine.Index;

/// <summary>A reader's position in the journal.</summary>
internal readonly record struct JournalPosition(Journal Journal, Journal.Chunk Chunk, int At)
{
    /// <summary>
    /// Makes one attempt for <see cref="KeyIndex.ReadJournal"/>. Returns the position at which to continue.
    /// </summary>
    /// <param name="bounds">If not null, writes to other keys are left out.</param>
    public JournalPosition Read(IndexTables tables, KeyBounds? bounds, ulong after, ulong through, IndexPage page)
    {
        var (chunk, at) = (Chunk, Math.Max(At, Chunk.Popped));
        while (true)
        {
            int count = chunk.Count;
            if (chunk.Far is { } far && tables.Versions[far.Slots[0]].Modified <= after)
            {
                (chunk, at) = (far, far.Popped);
                continue;
            }
            if (count == Journal.Chunk.Capacity && at < count
                && tables.Versions[chunk.Slots[count - 1]].Modified <= after)
                at = count;
            for (; at < count && !page.IsFull; at++)
            {
                int slot = chunk.Slots[at];
                ulong modified = tables.Versions[slot].Modified;
                if (modified > through) return new JournalPosition(Journal, chunk, at);
                int owner = Volatile.Read(ref tables.Versions[slot].Owner);
                if (modified <= after || owner == 0) continue;
                var key = tables.KeyOf(owner);
                if (bounds is null || bounds.Value.Contains(key)) page.Add(tables.Versions[slot], key);
            }
            if (page.IsFull || count < Journal.Chunk.Capacity || chunk.Next is not { } next)
                return new JournalPosition(Journal, chunk, at);
            (chunk, at) = (next, next.Popped);
        }
    }
}
