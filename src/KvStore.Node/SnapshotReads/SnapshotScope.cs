using KvStore.StateMachine;
using KvStore.StateMachine.Placement;
using KvStore.Storage.Engine;

namespace KvStore.Node.SnapshotReads;

/// <summary>The keys that a snapshot covers.</summary>
/// <param name="Keyspaces">The keyspaces. The snapshot covers the same intervals in each of them.</param>
/// <param name="Intervals">The intervals, which may overlap. If there are none, the snapshot covers all keys.</param>
internal sealed record SnapshotScope(IReadOnlyList<KeyspaceId> Keyspaces, IReadOnlyList<KeyBounds> Intervals)
{
    /// <summary>The interval that replaces <see cref="Intervals"/> in the keyspace of an index.</summary>
    public KeyBounds Entries { get; init; }

    /// <summary>Whether a quorum must confirm each revision, even if the nodes use leader leases.</summary>
    public bool NeedsQuorum { get; init; }

    /// <summary>The non-empty intervals, or a single interval of all keys if the scope lists no intervals.</summary>
    public IEnumerable<KeyBounds> BoundsOf(KeyspaceId keyspace) =>
        (keyspace.IsIndex ? [Entries] : Intervals.Count > 0 ? Intervals : [default]).Where(keys => !keys.IsEmpty);

    /// <summary>Returns a part for each range that has keys of the scope, in the order of the map.</summary>
    /// <exception cref="NodeException">A keyspace is gone, so the parts would silently omit its successor.</exception>
    public List<RangeSnapshotIntervals> Cut(ClusterMap map) =>
        Keyspaces.Any(id => !id.IsIndex && KeyspaceRules.IsGone(map, id)) ? throw PendingDenials.Vanished()
            : PartsIn(map);

    private List<RangeSnapshotIntervals> PartsIn(ClusterMap map) =>
    [
        .. map.Ranges.Where(range => Keyspaces.Contains(range.Keyspace))
            .Select(range => new RangeSnapshotIntervals(range,
                [.. BoundsOf(range.Keyspace).Select(keys => keys.Within(range.Keys)).Where(keys => !keys.IsEmpty)]))
            .Where(part => part.Intervals.Count > 0),
    ];
}
