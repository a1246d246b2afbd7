using KvStore.StateMachine.Placement;

namespace KvStore.Node.Balancing;

/// <summary>
/// Moves ranges to groups with the placement policy of their keyspace. An operator has asked for that, so it also
/// happens while balancing is off or paused.
/// </summary>
internal static class PlacementMoves
{
    public static void Plan(ClusterSurvey survey, PlanDraft draft)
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
    /// Whether the target's voters already match the policy. They move before the range does, while they have little or
    /// no data to copy.
    /// </summary>
    private static bool IsReady(ClusterMap map, GroupDescriptor target, PlacementPolicy policy) =>
        map.Policies.Serves(target, policy) && target.Wanted.Count == 0
        && PolicyViolations.OfVoters(map, target) is null;
}
