using KvStore.Raft;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.StateMachine.Placement;

/// <summary>
/// Derives the placement policy of each group from the policies of the keyspaces whose ranges it stores. If all those
/// ranges have the same policy, the group adopts it and its replicas move accordingly. Otherwise, each range whose
/// policy differs from the group's is misplaced, and moves to a group with its policy. The ranges also move if adopting
/// their policy would make the group's leases less durable (<see cref="LeaseDurabilityRules"/>). If a group has a range
/// that can never move, that range determines the group's policy. Immutable.
/// </summary>
internal sealed class GroupPolicies
{
    private readonly ClusterMap _map;
    private readonly Dictionary<GroupId, PlacementPolicy> _intended = [];
    private readonly List<RangeDescriptor> _misplaced = [];

    public GroupPolicies(ClusterMap map)
    {
        _map = map;
        if (map.Keyspaces.All(each => each.Placement.IsNone) && map.Groups.All(each => each.Placement.IsNone)) return;
        var policies = map.Keyspaces.Where(each => each.Drop is null).ToDictionary(each => each.Id,
            each => each.Placement);
        var held = map.Ranges.Where(range => policies.ContainsKey(range.Keyspace)).ToLookup(range => range.Group);
        foreach (var group in map.Groups.Where(group => group.Id != GroupId.Meta))
        {
            var ranges = held[group.Id].ToLookup(range => HandOffRules.IsPinned(map, range));
            var pinned = ranges[true].Select(range => policies[range.Keyspace]).ToList();
            var movable = ranges[false].Select(range => policies[range.Keyspace]).Distinct().ToList();
            var intended = pinned.Count > 0 ? pinned.Find(policy => !policy.IsNone) ?? PlacementPolicy.None
                : movable is [var common] ? common
                : movable.Count > 0 || policies.ContainsValue(group.Placement) ? group.Placement : PlacementPolicy.None;
            if (pinned.Count == 0 && !LeaseDurabilityRules.AllowsChange(map, group.Placement, intended))
                intended = group.Placement;
            if (group.Id == LockGroup && intended.IsNone && map.Supports(ClusterFeature.LockSurvival)
                && LeaseDurabilityRules.StrongestGoal(map) is var goal
                && goal > LeaseDurabilityRules.GoalOf(map, intended))
                intended = new PlacementPolicy { Survive = goal };
            _intended[group.Id] = intended;
            _misplaced.AddRange(ranges[false].Where(range => policies[range.Keyspace] != intended));
        }
    }

    /// <summary>The ranges that must move to a group with the policy of their keyspace.</summary>
    public IReadOnlyList<RangeDescriptor> Misplaced => _misplaced;

    /// <summary>
    /// Whether a misplaced range needs a new group, but the cluster already has the maximum number of groups.
    /// </summary>
    public bool IsOutOfGroups => _map.Groups.Count - 1 >= GroupChanges.DataGroupsMax
        && Needed.Count(policy => !_map.Groups.Any(group => Serves(group, policy))) > _map.Groups.Count(IsSpare);

    /// <summary>
    /// The placement policy that the group that owns the locks should have. It also applies to leases that are granted
    /// without `near_key`.
    /// </summary>
    public PlacementPolicy OfLocks => IntendedFor(_map.Find(LockGroup)!);

    private GroupId LockGroup => _map.Resolve(KeyspaceId.System, default)!.Group;

    private IEnumerable<PlacementPolicy> Needed =>
        _misplaced.Select(range => _map.Find(range.Keyspace)!.Placement).Distinct();

    /// <summary>Whether the group has this policy, will keep it, and accepts ranges.</summary>
    public bool Serves(GroupDescriptor group, PlacementPolicy policy) => group.Id != GroupId.Meta
        && !_map.IsDedicated(group.Id) && group.Placement == policy && IntendedFor(group) == policy;

    /// <summary>Whether the group's policy is final and all its ranges can stay.</summary>
    public bool IsSettled(GroupDescriptor group) => group.Placement == IntendedFor(group) && !HasMisplaced(group);

    /// <summary>Returns the next change of a group's policy, or the next group to add, or null.</summary>
    /// <param name="isLive">Whether a node responds.</param>
    /// <param name="ownsLeases">Whether a group may own leases for the keys of other groups.</param>
    public ChangeClusterMap? Next(Func<NodeId, bool> isLive, Func<GroupId, bool> ownsLeases)
    {
        // Change a group's policy only after the ranges that need another policy have left, because the new policy may
        // give them too few replicas. Also wait for any running split, move or merge, because an arriving range may
        // need another policy too.
        if (_map.Groups.FirstOrDefault(group => group.Placement != IntendedFor(group) && !HasMisplaced(group)
            && _map.HandOffOf(group.Id) is null && MayAdopt(group, IntendedFor(group), ownsLeases)) is { } outdated)
            return Place(outdated, IntendedFor(outdated));
        if (Needed.FirstOrDefault(policy => !_map.Groups.Any(group => Serves(group, policy))) is not { } needed)
            return null;
        if (_map.Groups.FirstOrDefault(group => IsSpare(group) && MayAdopt(group, needed, ownsLeases)) is { } spare)
            return Place(spare, needed);
        if (_map.Groups.Count - 1 >= GroupChanges.DataGroupsMax) return null;
        // Add the group only if all its voters can be placed now, because it could not accept ranges otherwise.
        var added = NewGroupPlanner.Place(_map, isLive, needed);
        return added.Nodes.Count > 0 && added.Nodes.Count == NewGroupPlanner.Place(_map, static _ =>
            true, needed).Nodes.Count
            ? new ChangeClusterMap { AddGroup = added } : null;
    }

    /// <summary>
    /// Whether the group can adopt the policy without endangering the keys of its leases. The group that owns the locks
    /// always can, because <see cref="PolicyRules"/> checks its policy.
    /// </summary>
    public bool MayAdopt(GroupDescriptor group, PlacementPolicy policy, Func<GroupId, bool> ownsLeases) =>
        group.Id == LockGroup || LeaseDurabilityRules.AllowsChange(_map, group.Placement, policy)
            || !ownsLeases(group.Id);

    private PlacementPolicy IntendedFor(GroupDescriptor group) =>
        _intended.GetValueOrDefault(group.Id, group.Placement);

    private bool HasMisplaced(GroupDescriptor group) => _misplaced.Exists(range => range.Group == group.Id);

    private bool IsSpare(GroupDescriptor group) =>
        EtcdGroups.IsFree(_map, group.Id) && !Needed.Contains(group.Placement);

    private static ChangeClusterMap Place(GroupDescriptor group, PlacementPolicy policy) =>
        new() { PlaceGroup = new() { Id = group.Id.Value, Placement = policy.ToRecord() } };
}
