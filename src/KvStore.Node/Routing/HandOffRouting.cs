using KvStore.Node.Replicas;
using KvStore.StateMachine;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Ranges;

namespace KvStore.Node.Routing;

/// <summary>
/// Determines how the hand-offs (range splits, moves and merges) in a cluster map affect the route of a request.
/// </summary>
internal static class HandOffRouting
{
    /// <summary>
    /// Whether a request should wait because its range is being split, moved or merged, and this node will soon learn
    /// the outcome. Either the range is closed and the outcome is not in the map yet, or the route names a new range
    /// that the map or the local replica does not have yet.
    /// </summary>
    public static bool IsInTransit(NodeView view, RangeRoute route)
    {
        if (view.Map is not { HandOffs.Count: > 0 } map) return false;
        foreach (var handOff in map.HandOffs)
        {
            if (FindResult(handOff, route) is { } result)
            {
                if (handOff.Phase == HandOffPhase.Aborted) continue;
                return handOff.Phase == HandOffPhase.Copying || (view.Find(result.Group)?.Machine is { } owner
                    && owner.Owned.Find(route.Range)?.Descriptor.Epoch != route.Epoch);
            }
            if (handOff.Phase != HandOffPhase.Committed && handOff.Sources.Any(source => Names(route, source))
                && view.Find(handOff.SourceGroup)?.Machine is { } machine)
                return machine.Owned.Find(route.Range)?.IsClosed ?? HasBegun(machine, handOff);
        }
        return false;
    }

    /// <summary>
    /// Returns the range with this route that a split, move or merge in progress will create if it succeeds, or null if
    /// there is none.
    /// </summary>
    public static RangeDescriptor? FindPromised(ClusterMap map, RangeRoute route) =>
        map.HandOffs.Where(handOff => handOff.Phase == HandOffPhase.Copying)
            .Select(handOff => FindResult(handOff, route)).FirstOrDefault(range => range is not null);

    /// <summary>Returns a range that has replaced a recently retired one, or null.</summary>
    /// <param name="map">The cluster map.</param>
    /// <param name="retired">A range that is not in the map.</param>
    /// <param name="key">Selects among the parts of a split. If it is empty, the lower part is returned.</param>
    public static RangeDescriptor? FindSuccessor(ClusterMap map, RangeId retired, ReadOnlySpan<byte> key = default) =>
        map.HandOffs.Concat(map.EndedHandOffs).SelectMany(handOff => handOff.Sources)
            .FirstOrDefault(source => source.Id == retired) is { } old
            ? map.Resolve(old.Keyspace, key.IsEmpty ? old.Start.Span : key) : null;

    /// <summary>
    /// Returns the successor of a range that has already left the replica, although this node's map does not show the
    /// move yet.
    /// </summary>
    public static RangeDescriptor? FindDeparted(ClusterMap map, GroupReplica replica, RangeRoute route) =>
        map.HandOffOf(replica.Group) is { Phase: HandOffPhase.Copying } handOff
        && handOff.Sources.Any(source => Names(route, source))
        && replica.Machine is { } machine && HasBegun(machine, handOff) ? handOff.Moved : null;

    /// <summary>
    /// Returns the error for a request that cannot wait any longer for its range to be split, moved or merged.
    /// </summary>
    public static NodeError StillMoving(RangeRoute route) =>
        new(NodeErrorCode.Unavailable, $"range {route.Range} is being split, moved or merged; try again")
        {
            RetryAfter = TimeSpan.FromMilliseconds(10),
        };

    /// <summary>
    /// Whether the source group has started or ended the hand-off. This distinguishes a range that has left its group
    /// from a range that the group has not created yet.
    /// </summary>
    private static bool HasBegun(GroupStateMachine source, HandOff handOff) =>
        source.HandOffs is var status && (status.Outgoing?.HandOff.Id == handOff.Id || status.LastEnded >= handOff.Id);

    private static RangeDescriptor? FindResult(HandOff handOff, RangeRoute route) =>
        Names(route, handOff.Moved) ? handOff.Moved : handOff.Kept is { } kept && Names(route, kept) ? kept : null;

    private static bool Names(RangeRoute route, RangeDescriptor range) =>
        range.Id == route.Range && range.Epoch == route.Epoch;
}
