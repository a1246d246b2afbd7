using KvStore.StateMachine.Placement;

namespace KvStore.Node.Balancing;

/// <summary>
/// Moves each range to a group that has the placement policy of the range's keyspace. These moves also happen while
/// balancing is off or paused, because an operator has explicitly set the policy.
/// </summary>
internal static class PlacementMoves
{
    public static void Plan(ClusterSurvey survey, BalancePlanBuilder draft)
    {
        var map = survey.Map;
        foreach (var range in map.Policies.Misplaced)
        {
            if (draft.IsFull) return;
            var source = survey.Groups.First(group => group.Id == range.Group);
            if (!draft.IsFree(source) || source.Ranges.All(movable => movable.Descriptor.Id != range.Id)) continue;
            var keyspace = map.Find(range.Keyspace)!;
            var target = survey.Groups
                .Where(group => draft.IsFree(group) && IsReady(map, map.Find(group.Id)!, keyspace.Placement))
                .MinBy(group => (group.Aborts, group.Bytes));
            if (target is not null)
                draft.Add(new PlannedStep(BalanceGoal.Placement, range, target.Id,
                    $"range {range.Id} follows the placement policy of the keyspace '{keyspace.Name}'"));
        }
    }

    /// <summary>
    /// Whether the target group's voters are already on nodes that match the policy. The voters are moved before the
    /// range, because the group then has little or no data to copy.
    /// </summary>
    private static bool IsReady(ClusterMap map, GroupDescriptor target, PlacementPolicy policy) =>
        map.Policies.Serves(target, policy) && target.Wanted.Count == 0
        && PolicyViolations.OfVoters(map, target) is null;
}
