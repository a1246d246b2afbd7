using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.StateMachine.Placement;

/// <summary>
/// Decides which hand-offs a cluster map allows. The error messages are part of the state hash, so their wording must
/// never change.
/// </summary>
internal static class HandOffRules
{
    public const int RangesMax = 1024;

    /// <summary>
    /// The maximum combined size of the keys and values of two ranges that are merged. It must never change, because
    /// apply checks it.
    /// </summary>
    public const long MergeBytesMax = 16L << 20;

    /// <summary>
    /// Whether the range must stay in its group. System ranges must, because a lock needs a lease of its own group.
    /// Etcd ranges must, because lease ids that etcd clients choose do not encode an owner. The ranges of a keyspace
    /// that is being dropped do not move either.
    /// </summary>
    public static bool IsPinned(ClusterMap map, RangeDescriptor range) =>
        range.Keyspace == KeyspaceId.System || range.IsEtcd || map.Find(range.Keyspace) is not { Drop: null };

    /// <summary>Why the hand-off cannot begin, or null if it can.</summary>
    public static string? Refusal(ClusterMap map, BeginHandOff command)
    {
        if (SourceRefusal(map, command.Route) is { } reason) return reason;
        var (range, target) = (map.Find(new RangeId(command.Route.RangeId))!, new GroupId(command.TargetGroup));
        if (map.Find(target) is null) return $"group {target} does not exist";
        if (target == GroupId.Meta) return $"group {target} is the meta group, which takes no ranges";
        if (target == range.Group) return $"range {range.Id} is already in group {target}; choose another group";
        if (map.IsDedicated(target)) return $"group {target} is reserved for an etcd keyspace; choose another group";
        if (map.Find(range.Keyspace) is { } keyspace && map.Find(target)!.Placement != keyspace.Placement)
            return $"group {target} does not have the placement policy of the keyspace '{keyspace.Name}'; choose "
                + "another group";
        return CutRefusal(map, range, command) ?? BusyRefusal(map, range.Group) ?? BusyRefusal(map, target);
    }

    /// <summary>Why the merge cannot begin, or null if it can.</summary>
    public static string? Refusal(ClusterMap map, BeginMerge command)
    {
        if ((SourceRefusal(map, command.First) ?? SourceRefusal(map, command.Second)) is { } reason) return reason;
        var first = map.Find(new RangeId(command.First.RangeId))!;
        var second = map.Find(new RangeId(command.Second.RangeId))!;
        if (!Precedes(first, second) && !Precedes(second, first))
            return $"ranges {first.Id} and {second.Id} are not neighbours, so they cannot be merged";
        return first.Group == second.Group ? BusyRefusal(map, first.Group)
            : $"range {first.Id} is in group {first.Group} and range {second.Id} is in group {second.Group}; "
            + "move one of them to the other's group before the merge";
    }

    /// <summary>Whether the upper range starts where the lower one ends.</summary>
    public static bool Precedes(RangeDescriptor lower, RangeDescriptor upper) =>
        lower.Keyspace == upper.Keyspace && !lower.End.IsEmpty && lower.End.Span.SequenceEqual(upper.Start.Span);

    private static string? SourceRefusal(ClusterMap map, Route? route)
    {
        var id = new RangeId(route?.RangeId ?? 0);
        if (map.Find(id) is not { } range) return $"range {id} does not exist";
        if (range.Epoch != route!.Epoch)
            return $"range {id} has moved: its epoch is {range.Epoch}, not {route.Epoch}";
        if (map.Find(range.Keyspace) is { Drop: not null } dropped)
            return $"range {id} belongs to the keyspace '{dropped.Name}', which is being dropped";
        if (IsPinned(map, range))
            return $"range {id} belongs to the keyspace '{map.Find(range.Keyspace)?.Name}', whose ranges never move";
        var running = map.HandOffs.FirstOrDefault(other =>
            other.Moved.Id == id || other.Kept?.Id == id || other.Sources.Any(source => source.Id == id));
        return running is null ? null : $"range {id} is already part of hand-off {running.Id}; wait until that ends";
    }

    private static string? CutRefusal(ClusterMap map, RangeDescriptor range, BeginHandOff command)
    {
        var key = command.SplitKey.Span;
        if (command.Part == HandOffPart.Whole)
            return key.IsEmpty ? null : "a split key was given, but not which part of the range moves";
        if (command.Part is not (HandOffPart.Upper or HandOffPart.Lower)) return "the part that moves is not known";
        if (range.Colocation == Colocation.Keyspace)
            return $"range {range.Id} belongs to a keyspace that is never split";
        if (key.Length > CommandLimits.KeyBytesMax)
            return $"the split key has {key.Length} bytes; the limit is {CommandLimits.KeyBytesMax}";
        if (!range.Contains(key)) return $"the split key is outside range {range.Id}";
        if (key.SequenceEqual(range.Start.Span))
            return $"the split key is the start of range {range.Id}, so the lower part would be empty";
        if (!map.Find(range.Keyspace)!.Sharding.AllowsCutAt(key))
            return "the split key is inside a colocation unit; split at the unit's prefix, or allow cuts inside the "
                + "prefix with kvctl range spread";
        var splits = map.HandOffs.Count(other => other is { Phase: HandOffPhase.Copying, Kept: not null });
        return map.Ranges.Count + splits < RangesMax
            ? null : $"the cluster has reached its limit of {RangesMax} ranges; merge ranges first";
    }

    private static string? BusyRefusal(ClusterMap map, GroupId group) => map.HandOffOf(group) is { } running
        ? $"group {group} is busy with hand-off {running.Id}; wait until that ends" : null;
}
