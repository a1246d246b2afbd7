using KvStore.Storage.Engine.Index;

namespace KvStore.Storage.Engine;

/// <summary>
/// The store's metadata about a range incarnation. A Raft snapshot includes it, so that the receiver can create the
/// same range.
/// </summary>
/// <param name="Incarnation">The range incarnation.</param>
/// <param name="Revision">The newest published revision.</param>
/// <param name="CompactRevision">The oldest readable revision.</param>
/// <param name="Start">The inclusive start key, or empty for no bound.</param>
/// <param name="End">The exclusive end key, or empty for no bound.</param>
/// <param name="Lineage">The range incarnations that this range was split from, nearest first. A record that was
/// inherited in a split keeps the id that it had, which names the ancestor that wrote it.</param>
public sealed record RangeDescription(RangeIncarnation Incarnation, Revision Revision, Revision CompactRevision,
    ReadOnlyMemory<byte> Start, ReadOnlyMemory<byte> End, IReadOnlyList<RangeAncestor> Lineage)
{
    /// <summary>A new, empty and unbounded range.</summary>
    public static RangeDescription New(RangeIncarnation incarnation) =>
        new(incarnation, Revision.Zero, Revision.Zero, default, default, []);

    internal bool Holds(ReadOnlySpan<byte> key) => new KeyBounds(Start, End).Contains(key);

    /// <summary>
    /// Returns 0 if this range incarnation wrote the record, the ancestor's position from 1 if it was inherited, or -1
    /// if the record cannot belong to this range.
    /// </summary>
    internal int LineageOf(in RecordId id)
    {
        if (id.Incarnation == Incarnation) return 0;
        for (int i = 0; i < Lineage.Count;
             i++)
            if (Lineage[i].Incarnation == id.Incarnation) return id.Revision <= Lineage[i].UpTo ? i + 1 : -1;
        return -1;
    }

    internal RecordId IdOf(in VersionSlot version) =>
        new(IncarnationOf(version.Lineage), new Revision(version.Modified), version.Sub);

    private RangeIncarnation IncarnationOf(int lineage) =>
        lineage == 0 ? Incarnation : Lineage[lineage - 1].Incarnation;
}

/// <summary>A range incarnation that a range was split from, and the newest revision inherited from it.</summary>
public readonly record struct RangeAncestor(RangeIncarnation Incarnation, Revision UpTo);
