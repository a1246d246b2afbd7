using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;

namespace KvStore.StateMachine.Placement;

/// <summary>Decides which hand-offs a cluster map allows.</summary>
internal static class HandOffRules
{
    public const int RangesMax = 1024;

    /// <summary>
    /// The maximum combined size of the keys and values of two ranges that are merged. It must never change, because
    /// apply checks it.
    /// </summary>
    public const long MergeBytesMax = 16L << 20;

    /// <summary>
    /// Whether the range must stay in its group. A range of the system keyspace must stay, because a lock and its lease
    /// must be in the same group. An etcd range must stay, because the lease ids that etcd clients choose do not
    /// identify the group that owns the lease. The ranges of a keyspace that is being dropped do not move either.
    /// </summary>
    public static bool IsPinned(ClusterMap map, RangeDescriptor range) =>
        range.Keyspace == KeyspaceId.System || range.IsEtcd || map.Find(range.Keyspace) is not { Drop: null };

    /// <summary>Why the hand-off cannot begin, or null if it can.</summary>
    public static Refusal? Refusal(ClusterMap map, BeginHandOff command)
    {
        if (SourceRefusal(map, command.Route) is { } reason) return reason;
        var (range, target) = (map.Find(new RangeId(command.Route.RangeId))!, new GroupId(command.TargetGroup));
        if (map.Find(target) is null) return new(RefusalCode.NoSuchTargetGroup, target);
        if (target == GroupId.Meta) return new(RefusalCode.TargetIsMetaGroup, target);
        if (target == range.Group) return new(RefusalCode.TargetIsSource, range.Id, target);
        if (map.IsDedicated(target)) return new(RefusalCode.TargetIsDedicated, target);
        if (map.Find(range.Keyspace) is { } keyspace && map.Find(target)!.Placement != keyspace.Placement)
            return new(RefusalCode.TargetHasOtherPolicy, target, keyspace.Name);
        return CutRefusal(map, range, command) ?? BusyRefusal(map, range.Group) ?? BusyRefusal(map, target);
    }

    /// <summary>Why the merge cannot begin, or null if it can.</summary>
    public static Refusal? Refusal(ClusterMap map, BeginMerge command)
    {
        if ((SourceRefusal(map, command.First) ?? SourceRefusal(map, command.Second)) is { } reason) return reason;
        var first = map.Find(new RangeId(command.First.RangeId))!;
        var second = map.Find(new RangeId(command.Second.RangeId))!;
        if (!Precedes(first, second) && !Precedes(second, first))
            return new(RefusalCode.RangesNotAdjacent, first.Id, second.Id);
        return first.Group == second.Group ? BusyRefusal(map, first.Group)
            : new(RefusalCode.MergeAcrossGroups, first.Id, first.Group, second.Id, second.Group);
    }

    /// <summary>Whether the upper range starts where the lower one ends.</summary>
    public static bool Precedes(RangeDescriptor lower, RangeDescriptor upper) =>
        lower.Keyspace == upper.Keyspace && !lower.End.IsEmpty && lower.End.Span.SequenceEqual(upper.Start.Span);

    private static Refusal? SourceRefusal(ClusterMap map, Route? route)
    {
        var id = new RangeId(route?.RangeId ?? 0);
        if (map.Find(id) is not { } range) return new(RefusalCode.NoSuchRange, id);
        if (range.Epoch != route!.Epoch)
            return new(RefusalCode.RangeHasMoved, id, range.Epoch, route.Epoch);
        if (map.Find(range.Keyspace) is { Drop: not null } dropped)
            return new(RefusalCode.RangeIsBeingDropped, id, dropped.Name);
        if (IsPinned(map, range))
            return new(RefusalCode.RangeIsPinned, id, map.Find(range.Keyspace)?.Name);
        var running = map.HandOffs.FirstOrDefault(other =>
            other.Moved.Id == id || other.Kept?.Id == id || other.Sources.Any(source => source.Id == id));
        return running is null ? null : new(RefusalCode.RangeIsBusy, id, running.Id);
    }

    private static Refusal? CutRefusal(ClusterMap map, RangeDescriptor range, BeginHandOff command)
    {
        var key = command.SplitKey.Span;
        if (command.Part == HandOffPart.Whole)
            return key.IsEmpty ? null : new(RefusalCode.SplitWithoutPart);
        if (command.Part is not (HandOffPart.Upper or HandOffPart.Lower)) return new(RefusalCode.UnknownPart);
        if (range.Colocation == Colocation.Keyspace)
            return new(RefusalCode.SplitInUnsplitKeyspace, range.Id);
        if (key.Length > CommandLimits.KeyBytesMax)
            return new(RefusalCode.SplitKeyTooLong, key.Length, CommandLimits.KeyBytesMax);
        if (!range.Contains(key)) return new(RefusalCode.SplitKeyOutsideRange, range.Id);
        if (key.SequenceEqual(range.Start.Span))
            return new(RefusalCode.SplitKeyAtStart, range.Id);
        if (!map.Find(range.Keyspace)!.Sharding.AllowsCutAt(key))
            return new(RefusalCode.SplitKeyInsideUnit);
        return NewRangeRefusal(map);
    }

    /// <summary>Why the cluster cannot have another range, or null if it can.</summary>
    public static Refusal? NewRangeRefusal(ClusterMap map)
    {
        var splits = map.HandOffs.Count(other => other is { Phase: HandOffPhase.Copying, Kept: not null });
        return map.Ranges.Count + splits < RangesMax
            ? null : new(RefusalCode.TooManyRanges, RangesMax);
    }

    private static Refusal? BusyRefusal(ClusterMap map, GroupId group) => map.HandOffOf(group) is { } running
        ? new(RefusalCode.GroupIsBusy, group, running.Id) : null;
}
