using KvStore.Raft;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;

namespace KvStore.StateMachine.Placement;

/// <summary>
/// Records hand-offs in the cluster map. The first commit or abort in the map decides the outcome. A data group never
/// decides it.
/// </summary>
internal static class HandOffChanges
{
    /// <summary>
    /// The number of ended hand-offs that the map keeps, and the maximum length of a reason. They must never change,
    /// because all replicas must agree.
    /// </summary>
    private const int EndedMax = 32, ReasonLengthMax = 400;

    private static MapChange NotBalancing => MapChange.Refused(new(RefusalCode.BalancingNotOn));

    public static MapChange Apply(ClusterMap map, ChangeClusterMap command)
    {
        if (!map.Supports(ClusterFeature.MovingRanges))
            return MapChange.Refused(
                new(RefusalCode.HandOffBeforeVersion3, map.ClusterVersion, ClusterFeature.MovingRanges.Version));
        return command.ChangeCase switch
        {
            ChangeClusterMap.ChangeOneofCase.BeginHandOff => Begin(map, command.BeginHandOff),
            ChangeClusterMap.ChangeOneofCase.BeginMerge => Begin(map, command.BeginMerge),
            ChangeClusterMap.ChangeOneofCase.CommitHandOff => Commit(map, command.CommitHandOff),
            ChangeClusterMap.ChangeOneofCase.AbortHandOff => Abort(map, command.AbortHandOff),
            _ => End(map, command.EndHandOff),
        };
    }

    private static MapChange Begin(ClusterMap map, BeginHandOff command)
    {
        if (FindRequest(map, command.RequestId) is { } earlier) return MapChange.None(earlier.Id);
        if (command.Automatic && map.Balancing != BalancingMode.On) return NotBalancing;
        if (HandOffRules.Refusal(map, command) is { } reason) return MapChange.Refused(reason);
        var source = map.Find(new RangeId(command.Route.RangeId))!;
        var moved = source with { Epoch = source.Epoch + 1 };
        RangeDescriptor? kept = null;
        if (command.Part != HandOffPart.Whole)
        {
            // Give both halves of the split new ids, because the bounds that belong to a range id never change.
            var lower = moved with { Id = new RangeId(map.LastRange.Value + 1), End = command.SplitKey.Memory };
            var upper = moved with { Id = new RangeId(map.LastRange.Value + 2), Start = command.SplitKey.Memory };
            (moved, kept) = command.Part == HandOffPart.Upper ? (upper, lower) : (lower, upper);
        }
        moved = moved with { Group = new GroupId(command.TargetGroup) };
        return Add(map, new HandOff(map.Revision + 1, [source], moved, kept)
        {
            RequestId = command.RequestId, Reason = Shorten(command.Reason), UnixTimeMilliseconds = command.UnixTimeMs,
        });
    }

    private static MapChange Begin(ClusterMap map, BeginMerge command)
    {
        if (FindRequest(map, command.RequestId) is { } earlier) return MapChange.None(earlier.Id);
        if (command.Automatic && map.Balancing != BalancingMode.On) return NotBalancing;
        if (HandOffRules.Refusal(map, command) is { } reason) return MapChange.Refused(reason);
        var lower = map.Find(new RangeId(command.First.RangeId))!;
        var upper = map.Find(new RangeId(command.Second.RangeId))!;
        if (!HandOffRules.Precedes(lower, upper)) (lower, upper) = (upper, lower);
        var merged = lower with
        {
            Id = new RangeId(map.LastRange.Value + 1), Epoch = Math.Max(lower.Epoch, upper.Epoch) + 1, End = upper.End,
        };
        return Add(map, new HandOff(map.Revision + 1, [lower, upper], merged, null)
        {
            DropsHistory = command.DropsHistory, RequestId = command.RequestId, Reason = Shorten(command.Reason),
            UnixTimeMilliseconds = command.UnixTimeMs,
        });
    }

    private static MapChange Add(ClusterMap map, HandOff handOff)
    {
        var last = Math.Max(map.LastRange.Value, Math.Max(handOff.Moved.Id.Value, handOff.Kept?.Id.Value ?? 0));
        return MapChange.To(map.Next(handOffs: [.. map.HandOffs, handOff], lastRange: new RangeId(last)), handOff.Id);
    }

    private static MapChange Commit(ClusterMap map, ulong id)
    {
        if (map.FindHandOff(id) is not { } handOff) return Unknown(id);
        if (handOff.Phase == HandOffPhase.Committed) return MapChange.None(id);
        if (handOff.Phase == HandOffPhase.Aborted)
            return MapChange.Refused(new(RefusalCode.HandOffAborted, id, handOff.AbortReason));
        List<RangeDescriptor> ranges =
            [.. map.Ranges.Where(range => handOff.Sources.All(source => source.Id != range.Id)), handOff.Moved];
        if (handOff.Kept is { } kept) ranges.Add(kept);
        var problem = ClusterMapRules.FirstProblem(map.ClusterId.Span, map.Nodes, map.Groups, ranges, map.Keyspaces);
        if (problem is not null) return MapChange.Refused(new(RefusalCode.HandOffBreaksMap, id, problem));
        var committed = handOff with { Phase = HandOffPhase.Committed };
        return MapChange.To(map.Next(ranges: ranges, handOffs: Replace(map, committed)), id);
    }

    private static MapChange Abort(ClusterMap map, AbortHandOff command)
    {
        if (map.FindHandOff(command.Id) is not { } handOff) return Unknown(command.Id);
        if (handOff.Phase == HandOffPhase.Aborted) return MapChange.None(handOff.Id);
        if (handOff.Phase == HandOffPhase.Committed)
            return MapChange.Refused(new(RefusalCode.HandOffCommitted, handOff.Id));
        var aborted = handOff with { Phase = HandOffPhase.Aborted, AbortReason = Shorten(command.Reason) };
        return MapChange.To(map.Next(handOffs: Replace(map, aborted)), handOff.Id);
    }

    private static MapChange End(ClusterMap map, ulong id)
    {
        if (map.HandOffs.FirstOrDefault(other => other.Id == id) is not { } handOff) return MapChange.None(id);
        if (handOff.Phase == HandOffPhase.Copying)
            return MapChange.Refused(new(RefusalCode.HandOffUndecided, id));
        return MapChange.To(map.Next(handOffs: [.. map.HandOffs.Where(other => other.Id != id)],
            endedHandOffs: [.. map.EndedHandOffs.TakeLast(EndedMax - 1), handOff]), id);
    }

    private static HandOff? FindRequest(ClusterMap map, ulong request) =>
        request == 0 ? null : map.HandOffs.Concat(map.EndedHandOffs).FirstOrDefault(each => each.RequestId == request);

    private static List<HandOff> Replace(ClusterMap map, HandOff handOff) =>
        [.. map.HandOffs.Select(other => other.Id == handOff.Id ? handOff : other)];

    private static MapChange Unknown(ulong id) => MapChange.Refused(new(RefusalCode.NoSuchHandOff, id));

    private static string Shorten(string reason) => string.Concat(reason.EnumerateRunes().Take(ReasonLengthMax));
}
