using KvStore.Raft;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Balancing;

/// <summary>
/// Keeps an index in the group of its records for as long as those lie in one group, because a write is then one log
/// command. Once the records span several groups, the index's ranges are balanced like any others.
/// </summary>
internal static class IndexMoves
{
    /// <summary>Whether the range belongs to an index that the other goals must leave with its records.</summary>
    public static bool IsTiedToRecords(ClusterMap map, RangeDescriptor range) =>
        range.Keyspace.IsIndex && map.FindIndex(range.Keyspace) is { } index && GroupOfRecords(map, index) is not null;

    /// <summary>Makes the indexes follow their records.</summary>
    public static void Plan(ClusterSurvey survey, BalancePlanBuilder draft)
    {
        foreach (var index in survey.Map.Indexes)
        {
            var home = GroupOfRecords(survey.Map, index);
            if (survey.Groups.FirstOrDefault(group => group.Id == home) is not { } target) continue;
            foreach (var source in survey.Groups.Where(group => group.Id != home))
                if (!draft.IsFull && draft.IsFree(source) && draft.IsFree(target)
                    && source.Ranges.FirstOrDefault(range => range.Descriptor.Keyspace == index.Id) is { } apart)
                    draft.Add(new PlannedStep(BalanceGoal.Placement, apart.Descriptor, target.Id,
                        $"range {apart.Descriptor.Id} of the index '{index.Definition.Name}' follows its records"));
        }
    }

    private static GroupId? GroupOfRecords(ClusterMap map, IndexDescriptor index) => map.Ranges
        .Where(range => range.Keyspace.Value == index.Definition.KeyspaceId)
        .Where(range => range.Keys.Overlaps(index.Schema.Records))
        .Select(range => range.Group).Distinct().ToList() is [var only] ? only : null;
}
