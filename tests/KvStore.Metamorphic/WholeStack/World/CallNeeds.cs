using KvStore.Client;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Placement;

namespace KvStore.Metamorphic.WholeStack.World;

/// <summary>Applies a <see cref="CallKind"/> to the arguments of one call.</summary>
/// <param name="Keys">The call's keys in the keyspace "default".</param>
internal sealed record CallNeeds(CallKind Kind, params KvRange[] Keys)
{
    public GroupId? Home { get; init; }

    public GroupId? Target { get; init; }

    public IReadOnlyList<GroupId> Registered { get; init; } = [];

    public static CallNeeds Of(CallKind kind, params string[] keys) =>
        new(kind, [.. keys.Select(key => new KvRange(key, $"{key}\0"))]);

    /// <summary>Returns the groups that may serve a part of the call.</summary>
    public IEnumerable<GroupId> GroupsIn(ClusterMap map)
    {
        var ownRanges = map.Ranges.Where(range => range.Keyspace == KeyspaceId.Default);

        return Kind.Needs.SelectMany(role => role switch
        {
            GroupRole.Meta => [GroupId.Meta],
            GroupRole.AnyData => map.Groups.Select(group => group.Id).Except([GroupId.Meta]),
            GroupRole.System => [map.Resolve(KeyspaceId.System, default)!.Group],
            GroupRole.Keys or GroupRole.Replica => ownRanges.Where(HasKeys).Select(range => range.Group),
            GroupRole.Indexes => map.Ranges.Where(range => IndexesKeys(range, map)).Select(range => range.Group),
            GroupRole.Keyspace => ownRanges.Select(range => range.Group),
            GroupRole.Home => [Home!.Value],
            GroupRole.Registered => Registered,
            GroupRole.Target => [Target!.Value],
            _ => throw new InvalidOperationException($"The role {role} is unknown."),
        });
    }

    /// <summary>Whether the call may stall or fail while the given groups have no quorum.</summary>
    public bool IsBlockedBy(IReadOnlySet<GroupId> down, Site site)
    {
        var map = site.Core.NewestMap()!;
        var ownRanges = map.Ranges.Where(range => range.Keyspace == KeyspaceId.Default);

        return Kind.Needs.Any(role => role switch
        {
            GroupRole.Meta => down.Contains(GroupId.Meta),
            GroupRole.AnyData => map.Ranges.All(range => down.Contains(range.Group)),
            GroupRole.System => down.Contains(map.Resolve(KeyspaceId.System, default)!.Group),
            GroupRole.Keys => ownRanges.Where(HasKeys).Any(IsUnavailable),
            GroupRole.Replica => ownRanges.Where(HasKeys).Any(range => HasNoRunningReplica(range) || AwaitsMap(range)),
            GroupRole.Indexes => map.Ranges.Where(range => IndexesKeys(range, map)).Any(IsUnavailable),
            GroupRole.Keyspace => ownRanges.Any(IsUnavailable),
            GroupRole.Home => down.Contains(Home!.Value),
            GroupRole.Registered => Registered.Any(down.Contains),
            GroupRole.Target => down.Contains(Target!.Value) || map.HandOffs.Any(HasLostSource),
            _ => throw new InvalidOperationException($"The role {role} is unknown."),
        });

        bool IsUnavailable(RangeDescriptor range) => down.Contains(range.Group) || AwaitsMap(range)
            || IsLockedBy(down, range, site) || AwaitsTarget(range);

        // A closed range serves no call, not even a stale read, until the map has the outcome of its move.
        bool AwaitsMap(RangeDescriptor range) => down.Contains(GroupId.Meta) && IsChangingHands(range, map);

        // The part of a split that stays is closed until the target has opened the other part.
        bool AwaitsTarget(RangeDescriptor range) => map.HandOffs.Any(handOff => handOff.Kept?.Id == range.Id
            && handOff.Phase == HandOffPhase.Committed && down.Contains(handOff.TargetGroup));

        // Without a quorum, a replica that has missed the arrival of a range cannot receive it.
        bool HasNoRunningReplica(RangeDescriptor range) => !site.Cluster.Nodes.Where(node => node.MayRun)
            .SelectMany(node => node.Node.HandOffs.Services.View().Replicas)
            .Any(replica => replica.Group == range.Group && replica.Machine?.Owned.Find(range.Id) is not null);

        // The map already shows the keys in the target group while the source still has to give them up.
        bool HasLostSource(HandOff handOff) =>
            handOff.Sources.Any(source => HasKeys(source) && down.Contains(source.Group));
    }

    private static bool IsChangingHands(RangeDescriptor range, ClusterMap map) => map.HandOffs.Any(handOff =>
        handOff.Sources.Append(handOff.Moved).Append(handOff.Kept).Any(each => each?.Id == range.Id));

    private static bool Overlap(KvRange one, KvRange other) =>
        StartsBefore(one.Start, other.End) && StartsBefore(other.Start, one.End);

    private static bool StartsBefore(KvBytes start, KvBytes end) =>
        end.Length == 0 || start.Span.SequenceCompareTo(end.Span) < 0;

    private bool HasKeys(RangeDescriptor range) =>
        Keys.Any(keys => Overlap(keys, new KvRange(new KvBytes(range.Start), new KvBytes(range.End))));

    private bool IndexesKeys(RangeDescriptor range, ClusterMap map) =>
        map.FindIndex(range.Keyspace)?.Definition is { } index && index.KeyspaceId == KeyspaceId.Default.Value
        && Keys.Any(keys => Overlap(keys, KvRange.Prefix(new KvBytes(index.Prefix.Memory))));

    /// <summary>Whether a transaction whose coordinator is down has locked keys of the call in this range.</summary>
    private bool IsLockedBy(IReadOnlySet<GroupId> down, RangeDescriptor range, Site site)
    {
        var parts = site.Cluster.LeaderOf(range.Group)?.Node.LedReplicas
            .FirstOrDefault(replica => replica.Group == range.Group)?.Machine?.Parts.Open?.All ?? [];

        return parts.Any(part => down.Contains(part.Id.Coordinator) && part.Locks.Keyspace == range.Keyspace
            && (range.Keyspace.IsIndex || Keys.Any(keys => part.Locks.All.Overlaps(keys.Start.Span, keys.End.Span))));
    }
}
