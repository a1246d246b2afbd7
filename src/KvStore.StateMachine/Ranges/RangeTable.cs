using KvStore.Raft;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Expiry;
using KvStore.StateMachine.HandOffs;
using KvStore.StateMachine.History;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.State;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Ranges;

/// <summary>The ranges of a group with their stores.</summary>
internal sealed class RangeTable
{
    /// <summary>
    /// After a split, the keys that have left the range are removed from its index gradually. This is the maximum
    /// number that one command removes.
    /// </summary>
    public const int HiddenKeysFreedMax = 10_000;

    /// <summary>
    /// The number of former ranges that a group remembers. It exceeds the number of ranges in a cluster, so a range
    /// that still awaits its creation is newer than any forgotten one. It must never change, because apply uses it.
    /// </summary>
    public const int RetiredMax = 2048;

    private readonly GroupId _group;
    private readonly GroupStore _store;
    private readonly EntryContext _entry;
    private readonly Dictionary<RangeId, HostedRange> _ranges = [];
    private readonly SortedSet<RangeId> _retired = [];
    /// <summary>The ranges, in order of keyspace and start key.</summary>
    private HostedRange[] _byKey = [];
    /// <summary>
    /// The id of the newest range store that this group has created (its incarnation). The id is the index of the log
    /// entry that created the store, so an entry can create only one range.
    /// </summary>
    private RangeIncarnation _lastIncarnation;
    private OwnedRanges _owned = new(new Dictionary<RangeId, OwnedRange>());

    public RangeTable(GroupId group, GroupStore store, GroupState state, EntryContext entry)
    {
        _entry = entry;
        _group = group;
        _store = store;
        foreach (var range in state.Ranges) Restore(range);
        _retired.UnionWith(state.RetiredRanges.Select(id => new RangeId(id)));
        var incarnations = state.Ranges.Select(range => new RangeIncarnation(range.Incarnation)).ToHashSet();
        foreach (var left in store.Ranges.Where(range => !incarnations.Contains(range.Incarnation)).ToList())
            store.DropRange(left.Incarnation);
        PublishChangedSet();
    }

    /// <summary>The range that a split, move or merge is filling with records. The group does not own it yet.</summary>
    public HostedRange? Staged { get; private set; }

    /// <summary>Whether the group takes part in a range split, move or merge, or ever did.</summary>
    public bool HasHandOffs { get; set; }

    /// <summary>The greatest ids of the ranges that the group no longer has, in order.</summary>
    public IEnumerable<RangeId> Retired => _retired;

    /// <summary>The ranges of etcd keyspaces.</summary>
    public HostedRange[] Etcd { get; private set; } = [];

    /// <summary>An immutable snapshot of the group's ranges. Safe to read from any thread.</summary>
    public OwnedRanges Owned => Volatile.Read(ref _owned);

    public IEnumerable<HostedRange> All => _ranges.Values.OrderBy(range => range.Descriptor.Id);

    /// <summary>Returns the range, or null if the group does not own it at that epoch or has closed it.</summary>
    public HostedRange? Find(RangeRoute route) => FindOpenOrClosed(route) is { IsClosed: false } range ? range : null;

    public HostedRange? FindOpenOrClosed(RangeRoute route) =>
        _ranges.TryGetValue(route.Range, out var range) && range.Descriptor.Epoch == route.Epoch ? range : null;

    public HostedRange? FindAtAnyEpoch(RangeId id) => _ranges.TryGetValue(id, out var range) ? range : null;

    /// <summary>The range of this group that holds the key, even if it is closed; null when there is none.</summary>
    public HostedRange? Find(KeyspaceId keyspace, ReadOnlySpan<byte> key)
    {
        int low = 0, high = _byKey.Length;
        while (low < high)
        {
            var middle = (low + high) >>> 1;
            if (Compare(_byKey[middle].Descriptor, keyspace, key) <= 0) low = middle + 1;
            else high = middle;
        }
        return low > 0 && _byKey[low - 1] is var range && range.Descriptor.Keyspace == keyspace
            && range.Descriptor.Contains(key) ? range : null;
    }

    /// <summary>Every key of the group that is attached to a lease.</summary>
    public IEnumerable<(LeaseId Lease, AttachedKey Key)> Attached() =>
        All.Where(range => !range.IsMigrating).SelectMany(range => range.Attached());

    /// <summary>
    /// The open range with the earliest key deadline, and among equals the one with the lowest id; null if no key of an
    /// open range has a TTL.
    /// </summary>
    public HostedRange? NextToExpire()
    {
        HostedRange? next = null;
        foreach (var range in _ranges.Values)
            if (range.Expiries.Count > 0 && !range.IsClosed
                && (next is null || OrderOf(range).CompareTo(OrderOf(next)) < 0))
                next = range;
        return next;

        static (ulong, RangeId) OrderOf(HostedRange range) => (range.Expiries.NextDeadline, range.Descriptor.Id);
    }

    /// <summary>
    /// Counts the keys with a TTL. The method avoids LINQ, because it runs after every entry that changes such a key.
    /// </summary>
    public (long All, long SetAside) CountExpiring()
    {
        var (all, setAside) = (0L, 0L);
        foreach (var range in _ranges.Values)
        {
            all += range.Expiries.Count;
            if (!range.IsClosed) setAside += range.Expiries.SetAsideCount;
        }

        return (all, setAside);
    }

    public bool Contains(RangeId range) => _ranges.ContainsKey(range);

    /// <summary>Whether the range has left the group, or is older than all former ranges that it remembers.</summary>
    public bool IsRetired(RangeId range) => _retired.Contains(range) || IsForgotten(range);

    public bool IsUnused(RangeIncarnation incarnation) => incarnation != _lastIncarnation;

    /// <summary>
    /// Whether the range is assigned to this group, is a non-empty interval and overlaps no other range of the group.
    /// </summary>
    public bool MayCreate(RangeDescriptor range) =>
        range.Group == _group && range.Epoch > 0 && !range.Keys.IsEmpty
        && !_ranges.Values.Any(other =>
            other.Descriptor.Keyspace == range.Keyspace && other.Descriptor.Keys.Overlaps(range.Keys));

    public void Create(RangeDescriptor range, RangeIncarnation incarnation, Revision first = default)
    {
        var created = NewRange(range, incarnation);
        created.RaiseTo(first);
        _ranges.Add(range.Id, created);
        PublishChangedSet();
    }

    /// <summary>Creates the empty <see cref="Staged"/> range.</summary>
    public HostedRange Stage(RangeDescriptor range, RangeIncarnation incarnation)
    {
        Invariant.That(Staged is null, "a group stages one range at a time");
        return Staged = NewRange(range, incarnation);
    }

    public void DiscardStaged()
    {
        if (Staged is { } range) _store.DropRange(range.Store.Incarnation);
        Staged = null;
    }

    /// <summary>
    /// Makes the group the owner of the staged range. Readers see it replace the other ranges atomically.
    /// </summary>
    public void OpenStaged(RangeProperties properties, params HostedRange[] replaced)
    {
        Staged!.Properties = properties;
        _ranges.Add(Staged.Descriptor.Id, Staged);
        Staged = null;
        Remove(replaced);
    }

    /// <summary>Drops ranges with their records. <see cref="RangeCleanup"/> must have released them.</summary>
    public void Remove(params HostedRange[] removed)
    {
        foreach (var range in removed) Retire(range);
        PublishChangedSet();
        foreach (var range in removed) _store.DropRange(range.Store.Incarnation);
    }

    /// <summary>Replaces a range with the part of it that stays after a split.</summary>
    public void Narrow(HostedRange range, RangeDescriptor kept)
    {
        var store = _store.NarrowRange(range.Store.Incarnation, kept.Start, kept.End);
        store.FreeHiddenKeys(HiddenKeysFreedMax);
        range.Expiries.KeepOnly(kept);
        Retire(range);
        _ranges.Add(kept.Id, new HostedRange(kept, store, range.Revision)
        {
            Properties = range.Properties.Split(), Expiries = range.Expiries,
        });
        PublishChangedSet();
    }

    /// <summary>
    /// Replaces a range with an empty range at the given revision, which may be lower than the current one. No key of
    /// the range may be attached to a lease.
    /// </summary>
    public HostedRange Clear(HostedRange range, RangeIncarnation incarnation, Revision revision)
    {
        var cleared = _ranges[range.Descriptor.Id] = NewRange(range.Descriptor, incarnation);
        cleared.Properties = range.Properties.Clear(range.Revision);
        cleared.RaiseTo(revision);
        PublishChangedSet();
        _store.DropRange(range.Store.Incarnation);
        return cleared;
    }

    public void Set(HostedRange range, RangeProperties properties)
    {
        range.Properties = properties;
        PublishOwned();
    }

    public void SetLeaving(IEnumerable<HostedRange> leaving, SourcePhase? phase)
    {
        foreach (var range in leaving) range.Leaving = phase;
        PublishOwned();
    }

    /// <summary>
    /// Raises each range to at least its floor, and compacts the earlier history of the ranges that it raises.
    /// </summary>
    public void StartAbove(Func<HostedRange, Revision> floorOf)
    {
        foreach (var range in All)
        {
            range.StartAbove(floorOf(range));
            Set(range, range.Properties.CompactTo(range.Store.CompactRevision));
        }
    }

    public void Hold(HostedRange range, RetainedHistory held)
    {
        if (!ReferenceEquals(range.Held, held)) Set(range, range.Properties with { Held = held });
    }

    /// <summary>
    /// Sets the timestamp for an entry's writes. It must be called before the writes, so that a reader that sees a
    /// write also sees its timestamp.
    /// </summary>
    public void Date(ulong unixSecond)
    {
        if (!_owned.IsHeld) return;
        var hasChanged = false;
        foreach (var range in _ranges.Values)
        {
            var dated = range.Held.Dated(unixSecond, range.Revision);
            if (ReferenceEquals(dated, range.Held)) continue;
            range.Properties = range.Properties with { Held = dated };
            hasChanged = true;
        }
        if (hasChanged) PublishOwned();
    }

    /// <summary>
    /// Ensures that no later write of the group gets an earlier timestamp than this second or than any write so far.
    /// </summary>
    /// <returns>The greatest of those timestamps.</returns>
    public ulong RaiseTimestamp(ulong unixSecond)
    {
        if (!_owned.IsHeld) return unixSecond;
        foreach (var range in _ranges.Values) unixSecond = Math.Max(unixSecond, range.Held.Second);
        Date(unixSecond);
        return unixSecond;
    }

    public IEnumerable<RangeState> Capture() => (Staged is null ? All : All.Append(Staged)).Select(range =>
    {
        var state = range.Properties.Capture();
        (state.Range, state.Incarnation) = (range.Descriptor.ToRecord(), range.Store.Incarnation.Value);
        (state.Revision, state.CompactRevision) = (range.Revision.Value, range.Store.CompactRevision.Value);
        (state.ExpiringKeys, state.Staged) = ((ulong)range.Expiries.Count, range == Staged);
        return state;
    });

    private HostedRange NewRange(RangeDescriptor range, RangeIncarnation incarnation)
    {
        _lastIncarnation = incarnation;
        return new HostedRange(range, _store.CreateRange(incarnation), Revision.Zero) { Properties =
            RangeProperties.Initial };
    }

    private void Retire(HostedRange range)
    {
        _ranges.Remove(range.Descriptor.Id);
        _retired.Add(range.Descriptor.Id);
        if (!ClusterFeature.BoundedTombstones.IsEnabledAt(_entry.ClusterVersion)) return;
        while (_retired.Count > RetiredMax) _retired.Remove(_retired.Min);
    }

    /// <summary>Ignores the entry's cluster version, which is as outdated as the map of a late leader.</summary>
    private bool IsForgotten(RangeId range) => _retired.Count >= RetiredMax && range.Value < _retired.Min.Value;

    private void Restore(RangeState state)
    {
        var incarnation = new RangeIncarnation(state.Incarnation);
        // A range without records does not exist in the record store after a restart, so it may have to be created.
        var data = _store.FindRange(incarnation) ?? _store.CreateRange(incarnation);
        var revision = new Revision(state.Revision);
        Invariant.That(data.Revision <= revision);
        if (data.Revision < revision) data.Publish(revision);
        if (data.CompactRevision.Value < state.CompactRevision) data.Compact(new Revision(state.CompactRevision));
        var range = new HostedRange(RangeDescriptorCodec.FromRecord(state.Range), data, revision)
        {
            Properties = RangeProperties.Restore(state), Expiries = RestoreExpiries(data, state.ExpiringKeys),
        };
        if (state.Staged) Staged = range;
        else _ranges.Add(range.Descriptor.Id, range);
    }

    /// <summary>
    /// Rebuilds a range's expiry index. The key index is scanned only if the stored state has keys with a TTL.
    /// </summary>
    private static ExpiryIndex RestoreExpiries(RangeStore store, ulong expected)
    {
        if (expected == 0) return new ExpiryIndex([]);
        using var snapshot = store.Snapshot();
        var expiries = new ExpiryIndex(snapshot.Expiring());
        Invariant.That((ulong)expiries.Count == expected, "the records and the state agree on the keys with a TTL");
        return expiries;
    }

    private void PublishChangedSet()
    {
        _byKey = [.. _ranges.Values];
        Array.Sort(_byKey, static (a, b) => Compare(a.Descriptor, b.Descriptor.Keyspace, b.Descriptor.Start.Span));
        Etcd = Array.FindAll(_byKey, static range => range.Descriptor.IsEtcd);
        PublishOwned();
    }

    private static int Compare(RangeDescriptor range, KeyspaceId keyspace, ReadOnlySpan<byte> key) =>
        range.Keyspace != keyspace ? range.Keyspace.CompareTo(keyspace) : range.Start.Span.SequenceCompareTo(key);

    private void PublishOwned() =>
        Volatile.Write(ref _owned,
            new OwnedRanges(_ranges.ToDictionary(r => r.Key,
                r => new OwnedRange(r.Value.Descriptor, r.Value.Store)
                {
                    Properties = r.Value.Properties, IsClosed = r.Value.IsClosed, IsMigrating = r.Value.IsMigrating,
                    Role = _entry.Role,
                })));
}
