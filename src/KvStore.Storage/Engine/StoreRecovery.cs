using KvStore.Storage.Engine.Index;
using KvStore.Storage.Engine.Index.Paging;
using Microsoft.Extensions.Logging;

namespace KvStore.Storage.Engine;

/// <summary>
/// Builds the indexes of a checkpoint's ranges at startup. It loads their saved index pages and adds the later records.
/// If that fails in any way, it rebuilds the pages from all records. Keys whose pages can be neither loaded nor written
/// stay in memory.
/// </summary>
internal sealed class StoreRecovery(string directory, IRecordStore records, IndexResources space,
    IReadOnlyList<StoredRange> stored, ILogger logger)
{
    private enum Overflow { ToPages, InMemory }

    /// <returns>One index per stored range.</returns>
    /// <exception cref="StoreCorruptException">The records do not match the checkpoint's state.</exception>
    public List<RangeIndex> Run(ReadOnlyMemory<byte> catalog)
    {
        var twice = stored.CountBy(range => range.Description.Incarnation).FirstOrDefault(incarnation =>
            incarnation.Value > 1);
        if (twice.Value > 1)
            throw new StoreCorruptException(directory,
                $"the checkpoint lists range incarnation {twice.Key.Value} twice");
        var saved = PageCatalog.Decode(space.Budget.PageBytes, catalog);
        space.Open(saved ?? []);
        if (saved is null) StoreLogMessages.RebuildingPages(logger, directory, "their catalog has an unknown format");
        else if (saved.Count > 0 && TryLoadOrReplace(saved) is { } indexes) return indexes;
        return TryBuildPaged([], kept: []) ?? Build([], Overflow.InMemory);
    }

    /// <summary>
    /// Builds the indexes from the saved pages. If those pages cannot be used, it deletes them and returns null.
    /// </summary>
    private List<RangeIndex>? TryLoadOrReplace(List<SavedPages> saved)
    {
        if (!records.HasRebuiltIndex)
        {
            var loaded = TryLoad(saved);
            if (loaded is null || !records.HasRebuiltIndex) return loaded;
            space.Clear(saved);
        }
        // A log page had to be indexed again, so rebuild all index pages from the records. Only a full rebuild proves
        // that the log page has lost no record. If the new pages cannot be written, for example because the disk is
        // full, load the saved pages after all, so that the keys need not all be kept in memory.
        StoreLogMessages.RebuildingPages(logger, directory, "a part of the stored index had to be rebuilt");
        if (TryBuildPaged([], kept: saved) is not { } rebuilt) return TryLoad(saved);
        space.Delete(saved);
        return rebuilt;
    }

    private List<RangeIndex>? TryLoad(List<SavedPages> saved)
    {
        try
        {
            return TryBuildPaged(saved, kept: saved) ?? Build(saved, Overflow.InMemory);
        }
        catch (IOException failure)
        {
            StoreLogMessages.RebuildingPages(logger, directory,
                failure is StoreCorruptException ? "they do not match the records" : failure.Message);
            space.Clear([]);
            return null;
        }
    }

    /// <summary>
    /// Builds the indexes with index pages. Returns null if new pages cannot be written, in which case all page files
    /// except the kept ones are deleted.
    /// </summary>
    private List<RangeIndex>? TryBuildPaged(List<SavedPages> saved, List<SavedPages> kept)
    {
        try
        {
            return Build(saved, Overflow.ToPages);
        }
        catch (PagesNotWrittenException)
        {
            space.Clear(kept);
            return null;
        }
    }

    private List<RangeIndex> Build(List<SavedPages> saved, Overflow overflow)
    {
        var ranges = stored.Select(range => (range.Description, Recovery: Begin(range.Description))).ToArray();
        records.ScanRecovered((in RecordId id, in RecordHead record) =>
        {
            foreach (var (description, recovery) in ranges)
            {
                var lineage = description.LineageOf(id);
                // A record above the description's revision was written after the checkpoint began. Replaying the Raft
                // log writes it again.
                if (lineage < 0 || id.Revision > description.Revision || !description.Holds(record.Key)) continue;
                recovery.Add(record.Key, VersionSlot.Of(id, record, lineage));
            }
        }, AreSettled(saved));
        var indexes = ranges.Select(range => range.Recovery.Finish()).ToList();
        foreach (var (range, index) in stored.Zip(indexes)) Verify(range, index);
        space.Budget.Rebalance();
        return indexes;

        IndexRecovery Begin(RangeDescription range) =>
            saved.Find(pages => pages.Incarnation == range.Incarnation) is { } pages
            ? new(space, range, space.LoadPages(pages, new KeyBounds(range.Start, range.End)), spill: null)
            : new(space, range, saved: null, overflow == Overflow.ToPages ? new PageRebuild(space, range) : null);
    }

    private CanSkip AreSettled(List<SavedPages> saved)
    {
        var inherited = stored.SelectMany(range => range.Description.Lineage).Select(each => each.Incarnation).ToList();
        var settled = saved.Where(pages => !inherited.Contains(pages.Incarnation))
            .ToDictionary(pages => pages.Incarnation, pages => pages.Settled);
        return (incarnation, newest, keyBytesMax) =>
            keyBytesMax <= space.Budget.KeyBytesMax && settled.TryGetValue(incarnation, out var through)
                && newest <= through;
    }

    private void Verify(StoredRange expected, RangeIndex index)
    {
        var (range, keys, bytes) = expected;
        // The scan left out the records that the log marks as replaced or abandoned. Check that none of them is needed.
        // If such a record is newer than its key's newest indexed version, the log has no other copy of it, so its data
        // is lost.
        foreach (var (id, key) in records.SkippedRecords)
            if (range.LineageOf(id) >= 0 && id.Revision <= range.Revision
                && index.TryGetNewest(index.Find(key), out var newest) && !newest.IsTombstone
                && newest.Modified < id.Revision.Value)
                throw new StoreCorruptException(directory, $"the store has lost the record of revision {id.Revision}");
        // FASTER's scan silently skips holes in the log, so the totals are compared to detect them.
        if (index.Tables.LiveKeys != keys || index.Tables.LiveBytes != bytes)
            throw new StoreCorruptException(directory,
                $"range incarnation {range.Incarnation.Value} has {index.Tables.LiveKeys} keys with "
                + $"{index.Tables.LiveBytes} "
                + $"bytes instead of {keys} keys with {bytes} bytes");
    }
}
