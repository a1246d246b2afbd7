using System.Runtime.InteropServices;

namespace KvStore.Storage.Engine.Index;

/// <summary>The ids of many records of one range, at 8 bytes each. It is filled, sorted, and then only read.</summary>
internal sealed class RecordIdSet
{
    /// <summary>The peak memory per id while the set is being filled, because its lists grow by doubling.</summary>
    public const int BytesPerIdMax = 16;

    private const int RevisionBits = 12, RevisionShift = 64 - RevisionBits, SubShift = RevisionShift - 32;

    /// <summary>
    /// Maps the upper bits of a revision to a list of packed values, each holding the revision's lower bits, the
    /// sub-revision and the lineage.
    /// </summary>
    private readonly Dictionary<ulong, List<ulong>> _chunks = [];

    public long Count { get; private set; }

    public void Add(in VersionSlot version)
    {
        (CollectionsMarshal.GetValueRefOrAddDefault(_chunks, version.Modified >> RevisionBits, out _) ??= [])
            .Add(Pack(version.Modified, version.Sub, version.Lineage));
        Count++;
    }

    /// <summary>Removes all ids but the lowest ones, and returns the position of the lowest removed id.</summary>
    /// <param name="count">The number of ids that stay, which must be less than <see cref="Count"/>.</param>
    public (ulong Revision, uint Sub) KeepLowest(long count)
    {
        var lowest = default(VersionSlot);
        foreach (var (upper, chunk) in _chunks.OrderByDescending(pair => pair.Key).TakeWhile(_ => Count > count))
        {
            chunk.Sort();
            var kept = (int)Math.Max(0, chunk.Count - (Count - count));
            lowest = Unpack(upper, chunk[kept]);
            Count -= chunk.Count - kept;
            if (kept == 0) _chunks.Remove(upper);
            else chunk.RemoveRange(kept, chunk.Count - kept);
        }
        return (lowest.Modified, lowest.Sub);
    }

    public void Sort()
    {
        foreach (var chunk in _chunks.Values)
        {
            chunk.TrimExcess();
            chunk.Sort();
        }
    }

    /// <summary>Returns the ids, ordered by revision and sub-revision.</summary>
    public IEnumerable<RecordId> InOrder(RangeDescription range) =>
        from chunk in _chunks.OrderBy(pair => pair.Key)
        from id in chunk.Value
        select range.IdOf(Unpack(chunk.Key, id));

    private static VersionSlot Unpack(ulong upperRevision, ulong id) => new()
    {
        Modified = upperRevision << RevisionBits | id >> RevisionShift, Sub = (uint)(id >> SubShift),
        Lineage = (int)(id & ((1UL << SubShift) - 1)),
    };

    private static ulong Pack(ulong revision, uint sub, int lineage) =>
        revision << RevisionShift | (ulong)sub << SubShift | (uint)lineage;
}
