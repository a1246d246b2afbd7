using KvStore.StateMachine.Placement;

namespace KvStore.Node.Balancing;

/// <summary>
/// Moves each range to a group that has the placement policy of the range's keyspace. These moves also happen while
/// balancing is off or paused, because an operator has explicitly set the policy. The range may leave a group
/// with a failed or draining replica, because the policy is often changed to escape from an outage.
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
            if (!draft.CanGive(source) || source.Ranges.All(movable => movable.Descriptor.Id != range.Id)) continue;
            var keyspace = map.Find(range.Keyspace)!;
            var target = survey.Groups
                .Where(group => draft.IsFree(group) && map.Find(group.Id) is { } candidate
                    && map.Policies.Serves(candidate, keyspace.Placement)
                    && PolicyViolations.OfTarget(map, candidate) is null)
                .MinBy(group => (group.Aborts, group.Bytes));
            if (target is not null)
                draft.Add(new PlannedStep(BalanceGoal.Placement, range, target.Id,
                    $"range {range.Id} follows the placement policy of the keyspace '{keyspace.Name}'"));
        }
    }
}
