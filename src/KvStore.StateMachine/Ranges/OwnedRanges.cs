using KvStore.StateMachine.History;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Placement;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Ranges;

/// <summary>An immutable snapshot of the ranges that a group owns.</summary>
public sealed class OwnedRanges(IReadOnlyDictionary<RangeId, OwnedRange> ranges)
{
    public OwnedRange? Find(RangeId id) => ranges.TryGetValue(id, out var owned) ? owned : null;

    /// <summary>The ranges, in order of id.</summary>
    public IReadOnlyList<OwnedRange> All => field ??= [.. ranges.Values.OrderBy(r => r.Descriptor.Id)];

    /// <summary>Whether the ranges cover all keys of a keyspace.</summary>
    internal bool HasWhole(KeyspaceId keyspace) => Whole.Contains(keyspace);

    /// <summary>Whether the ranges have all entries that a write of these keys can change.</summary>
    internal bool HasEntriesOf(IndexSchema index, KeyBounds keys)
    {
        if (!index.Records.Overlaps(keys) || HasWhole(index.Id)) return true;
        if (index.Tenants is null) return false;
        var entries = index.EntriesTouchedBy(keys);
        if (entries.IsEmpty) return true;
        for (var range = Resolve(index.Id, entries.Start); range is not null; range = Resolve(index.Id, range.End))
            if (KeyBounds.Reaches(range.End.Span, entries.End.Span)) return true;
        return false;
    }

    private RangeDescriptor? Resolve(KeyspaceId keyspace, ReadOnlyMemory<byte> key)
    {
        for (var i = 0; i < All.Count; i++)
            if (All[i].Descriptor is var range && range.Keyspace == keyspace && range.Contains(key.Span)) return range;
        return null;
    }

    /// <summary>Ranges do not overlap, so they cover their keyspace if every end is also a start.</summary>
    private HashSet<KeyspaceId> Whole => field ??=
    [
        .. All.Select(range => range.Descriptor).GroupBy(range => range.Keyspace)
            .Where(own => own.All(lower => own.Any(upper => upper.Start.Span.SequenceEqual(lower.End.Span))))
            .Select(own => own.Key),
    ];

    /// <summary>Whether a continuous backup has a retention hold on any of the ranges.</summary>
    internal bool IsHeld { get; } = ranges.Values.Any(range => range.Held.Floor is not null);
}

public sealed record OwnedRange(RangeDescriptor Descriptor, RangeReader Store)
{
    /// <summary>
    /// Whether a split, move or merge has stopped the range's writes. Another group may already own its keys, so only
    /// stale reads may be served from it.
    /// </summary>
    public bool IsClosed { get; init; }

    /// <summary>The revision of a caller's last Compact, or zero. The store may still have older history.</summary>
    public Revision RequestedCompaction => Properties.RequestedCompaction;

    /// <summary>
    /// Clients cannot read or watch revisions below this one, even if the store has them. It is the requested
    /// compaction, except that the revisions of open snapshots stay readable.
    /// </summary>
    public Revision ReadFloor =>
        SnapshotHolds.FloorAt(now: 0) is { } held && held < RequestedCompaction ? held : RequestedCompaction;

    /// <exception cref="CompactedException">The revision is below <see cref="ReadFloor"/>.</exception>
    public void RequireReadable(Revision? at)
    {
        if (at < RequestedCompaction && at < ReadFloor && ReadFloor > Store.CompactRevision)
            throw new CompactedException(at.Value, ReadFloor);
    }

    /// <summary>A migration from etcd is filling the range. Only backups may read it.</summary>
    public bool IsMigrating { get; init; }

    /// <summary>The highest revision that the range had before a migration discarded its history, or zero.</summary>
    public Revision DiscardedRevision => Properties.DiscardedRevision;

    /// <summary>The group's current role, which can change while this object is in use.</summary>
    internal Standby.GroupRole? Role { get; init; }

    internal RangeProperties Properties { get; init; } = RangeProperties.Initial;
    internal RetainedHistory Held => Properties.Held;
    internal SnapshotHolds SnapshotHolds => Properties.SnapshotHolds;

    /// <inheritdoc cref="HostedRange.StoredRevision(KeyBounds, Revision)"/>
    internal Revision StoredRevision(KeyBounds keys, Revision at) =>
        Properties.Skipped.Forward(keys.Within(Descriptor.Keys), at);

    /// <inheritdoc cref="HostedRange.StoredRevision(KeyBounds, Revision)"/>
    internal Revision StoredRevision(ReadOnlySpan<byte> key, Revision at) => Properties.Skipped.Forward(key, at);
}
