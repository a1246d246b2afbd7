using KvStore.Shared.Versions;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;

namespace KvStore.StateMachine.Placement;

/// <summary>
/// Repairs a cluster map that has lost committed range splits, moves or merges in a recovery from quorum loss. A group
/// owns a range only after the map has committed the change, so an owned range with a higher epoch than the map's
/// proves such a loss.
/// </summary>
internal static class RangeOwnershipRepair
{
    public static bool Overlap(RangeDescriptor a, RangeDescriptor b) =>
        a.Keyspace == b.Keyspace && (a.Contains(b.Start.Span) || b.Contains(a.Start.Span));

    /// <summary>
    /// Returns the ranges that groups own and that have a higher epoch than the map's ranges for the same keys. A range
    /// is left out if another owned range overlaps it and has an even higher epoch.
    /// </summary>
    public static List<RangeDescriptor> FindNewer(ClusterMap map, IReadOnlyList<RangeDescriptor> owned) =>
    [
        .. owned.Where(range => map.Find(range.Id)?.Epoch != range.Epoch
            && map.Ranges.Where(listed => Overlap(listed, range)).ToList() is { Count: > 0 } replaced
            && replaced.TrueForAll(listed => listed.Epoch < range.Epoch)
            && !owned.Any(other => other.Epoch > range.Epoch && Overlap(other, range))),
    ];

    /// <summary>
    /// Replaces outdated ranges in the map with the newer ones that groups own. The result's number is the count of
    /// adopted ranges.
    /// </summary>
    public static MapChange Apply(ClusterMap map, RangeList owned)
    {
        if (!map.Supports(ClusterFeature.MovingRanges)) return MapChange.Refused(new(RefusalCode.UnknownMapChange));
        var newer = FindNewer(map, [.. owned.Ranges.Select(RangeDescriptorCodec.FromRecord)]);
        if (newer.Count == 0) return MapChange.None(0);
        List<RangeDescriptor> ranges = [.. map.Ranges.Where(range => !IsReplaced(range)), .. newer];
        // Refuse the change if the resulting map is invalid. This can happen if the group that gave up half of a split
        // range has not applied the split yet. The leader then proposes the change again.
        if (ClusterMapRules.FirstProblem(map.ClusterId.Span, map.Nodes, map.Groups, ranges, map.Keyspaces) is { } gap)
            return MapChange.Refused(new(RefusalCode.AdoptionBreaksMap, gap));
        var handOffs = map.HandOffs.Select(handOff => handOff.Phase == HandOffPhase.Copying && IsReplaced(handOff.Moved)
            ? handOff with { Phase = HandOffPhase.Committed } : handOff);
        return MapChange.To(map.Next(ranges: ranges, handOffs: [.. handOffs]), (ulong)newer.Count);

        bool IsReplaced(RangeDescriptor range) => newer.Exists(other => Overlap(other, range));
    }
}
