using KvStore.Raft;
using KvStore.StateMachine.Expiry;
using KvStore.StateMachine.History;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.State;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Ranges;

/// <summary>The ranges of a group with their stores.</summary>
internal sealed class RangeTable
{
    private readonly GroupId _group;
    private readonly GroupStore _store;
    private readonly Dictionary<RangeId, HostedRange> _ranges = [];
    private OwnedRanges _owned = new(new Dictionary<RangeId, OwnedRange>());

    public RangeTable(GroupId group, GroupStore store, IEnumerable<RangeState> states)
    {
        _group = group;
        _store = store;
        foreach (var state in states) Restore(state);
        foreach (var left in store.Ranges.Where(r => _ranges.Values.All(hosted => hosted.Store != r)).ToList())
            store.DropRange(left.Stay);
        PublishOwned();
    }

    /// <summary>Immutable; any thread.</summary>
    public OwnedRanges Owned => Volatile.Read(ref _owned);

    public IEnumerable<HostedRange> All => _ranges.Values.OrderBy(range => range.Descriptor.Id);

    /// <summary>Null when the group does not own the range at that epoch.</summary>
    public HostedRange? Find(RangeRoute route) =>
        _ranges.TryGetValue(route.Range, out var range) && range.Descriptor.Epoch == route.Epoch ? range : null;

    /// <summary>The range of this group that holds the key; null when there is none.</summary>
    public HostedRange? Find(KeyspaceId keyspace, ReadOnlySpan<byte> key)
    {
        foreach (var range in _ranges.Values)
            if (range.Descriptor.Keyspace == keyspace && range.Descriptor.Contains(key)) return range;
        return null;
    }

    /// <summary>Every key of the group that is attached to a lease.</summary>
    public IEnumerable<(LeaseId Lease, AttachedKey Key)> Attached() =>
        _ranges.Values.OrderBy(range => range.Descriptor.Id).SelectMany(range => range.Attached());

    /// <summary>
    /// The range with the earliest key deadline, and among equals the one with the lowest id; null if no key has a TTL.
    /// </summary>
    public HostedRange? NextToExpire()
    {
        HostedRange? next = null;
        foreach (var range in _ranges.Values)
            if (range.Expiries.Count > 0 && (next is null || OrderOf(range).CompareTo(OrderOf(next)) < 0)) next = range;
        return next;

        static (ulong, RangeId) OrderOf(HostedRange range) => (range.Expiries.NextDeadline, range.Descriptor.Id);
    }

    public bool Contains(RangeId range) => _ranges.ContainsKey(range);

    /// <summary>The range is meant for this group, is a proper interval and overlaps no other range here.</summary>
    public bool MayCreate(RangeDescriptor range) =>
        range.Group == _group && range.Epoch > 0
        && (range.End.IsEmpty || range.Start.Span.SequenceCompareTo(range.End.Span) < 0)
        && !_ranges.Values.Any(other => Overlap(other.Descriptor, range));

    public void Create(RangeDescriptor range, Stay stay)
    {
        _ranges.Add(range.Id, new HostedRange(range, _store.CreateRange(stay), Revision.Zero));
        PublishOwned();
    }

    /// <summary>Lets the revisions of all ranges go on above one, with no history before it.</summary>
    public void StartAbove(Revision revision)
    {
        foreach (var range in All)
        {
            range.StartAbove(revision);
            Hold(range, range.Held.CompactedTo(range.Store.CompactRevision));
            Hold(range, range.SnapshotHolds.CompactedTo(range.Store.CompactRevision));
        }
    }

    public void Hold(HostedRange range, HeldHistory held)
    {
        if (ReferenceEquals(range.Held, held)) return;
        range.Held = held;
        PublishOwned();
    }

    public void Hold(HostedRange range, SnapshotHolds holds)
    {
        if (ReferenceEquals(range.SnapshotHolds, holds)) return;
        range.SnapshotHolds = holds;
        PublishOwned();
    }

    /// <summary>Before an entry's writes, so that a reader who sees a write sees its second.</summary>
    public void Date(ulong unixSecond)
    {
        if (!_owned.IsHeld) return;
        foreach (var range in _ranges.Values) Hold(range, range.Held.Dated(unixSecond, range.Revision));
    }

    /// <summary>
    /// Ensures that no later write of the group gets an earlier timestamp than this second or than any write so far.
    /// </summary>
    /// <returns>The greatest of those timestamps.</returns>
    public ulong RaiseDate(ulong unixSecond)
    {
        if (!_owned.IsHeld) return unixSecond;
        foreach (var range in _ranges.Values) unixSecond = Math.Max(unixSecond, range.Held.Second);
        Date(unixSecond);
        return unixSecond;
    }

    public IEnumerable<RangeState> Capture() =>
        _ranges.Values.OrderBy(r => r.Descriptor.Id).Select(r => new RangeState
        {
            Range = r.Descriptor.ToRecord(), Stay = r.Store.Stay.Value, Revision = r.Revision.Value,
            CompactRevision = r.Store.CompactRevision.Value, Held = r.Held.Capture(),
            ExpiringKeys = (ulong)r.Expiries.Count, SnapshotHolds = { r.SnapshotHolds.Capture() },
        });

    private void Restore(RangeState state)
    {
        var stay = new Stay(state.Stay);
        // A range without a record leaves no trace in the record store.
        var data = _store.FindRange(stay) ?? _store.CreateRange(stay);
        var revision = new Revision(state.Revision);
        Invariant.That(data.Revision <= revision);
        if (data.Revision < revision) data.Publish(revision);
        if (data.CompactRevision.Value < state.CompactRevision) data.Compact(new Revision(state.CompactRevision));
        var range = RangeRecords.FromRecord(state.Range);
        _ranges.Add(range.Id, new HostedRange(range, data, revision)
        {
            Held = HeldHistory.From(state.Held), Expiries = RestoreExpiries(data, state.ExpiringKeys),
            SnapshotHolds = SnapshotHolds.From(state.SnapshotHolds),
        });
    }

    /// <summary>Scans the key index only if the state says that some keys have a TTL.</summary>
    private static ExpiryIndex RestoreExpiries(RangeStore store, ulong expected)
    {
        if (expected == 0) return new ExpiryIndex([]);
        using var snapshot = store.Snapshot();
        var expiries = new ExpiryIndex(snapshot.Expiring());
        Invariant.That((ulong)expiries.Count == expected, "the records and the state agree on the keys with a TTL");
        return expiries;
    }

    private void PublishOwned() =>
        Volatile.Write(ref _owned,
            new OwnedRanges(_ranges.ToDictionary(r => r.Key,
                r => new OwnedRange(r.Value.Descriptor, r.Value.Store)
                {
                    Held = r.Value.Held, SnapshotHolds = r.Value.SnapshotHolds,
                })));

    private static bool Overlap(RangeDescriptor a, RangeDescriptor b) =>
        a.Keyspace == b.Keyspace
        && (a.End.IsEmpty || b.Start.Span.SequenceCompareTo(a.End.Span) < 0)
        && (b.End.IsEmpty || a.Start.Span.SequenceCompareTo(b.End.Span) < 0);
}
