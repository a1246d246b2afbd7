using KvStore.StateMachine.Placement;

namespace KvStore.Node.Balancing;

/// <summary>
/// Plans merges of small adjacent ranges that have been idle for long enough. Only ranges without remaining history are
/// merged, so that no watch or backup misses a change. A merge within a group changes no group's size or load.
/// </summary>
internal static class RangeMerges
{
    /// <summary>
    /// The number of ranges per group above which a small range is also moved to its neighbour's group to be merged
    /// there.
    /// </summary>
    private const int RangesPerGroup = 4;

    /// <summary>
    /// A range is moved to its neighbour's group for a merge only if both groups stay within this fraction of their
    /// target sizes. Tiny ranges are exempt from this limit.
    /// </summary>
    private const double SizeTolerance = 0.1;

    private const long TinyBytes = 16 << 10;

    public static void Plan(ClusterSurvey survey, BalancingPolicy policy, BalancePlanBuilder draft)
    {
        var pairs = SmallNeighbours(survey, policy);
        if (pairs.Count == 0) return;
        var groups = survey.Groups.ToDictionary(group => group.Id);
        var together = pairs.FindAll(pair => pair.Lower.Descriptor.Group == pair.Upper.Descriptor.Group);
        // Prefer pairs whose ranges have the same revision. Before cluster version 4, an attempt to merge any other
        // pair only makes the revisions equal, and does not merge the ranges.
        var alignedFirst = together.OrderBy(pair => pair.Lower.Report.Revision != pair.Upper.Report.Revision);
        foreach (var (lower, upper) in alignedFirst)
        {
            if (draft.IsFull || !IsReady(lower) || !IsReady(upper)) continue;
            draft.Add(new PlannedStep(BalanceGoal.Merge, lower.Descriptor, lower.Descriptor.Group,
                $"ranges {lower.Descriptor.Id} and {upper.Descriptor.Id} are small and idle")
            {
                Neighbour = upper.Descriptor,
            });
        }
        if (survey.Map.Ranges.Count <= RangesPerGroup * survey.Groups.Count) return;

        // Do not move a range that can be merged with a neighbour in its own group. Every move then reduces the number
        // of range boundaries between different groups.
        var settled = together.SelectMany(pair => new[] { pair.Lower.Descriptor.Id, pair.Upper.Descriptor.Id })
            .ToHashSet();
        foreach (var (lower, upper) in pairs)
        {
            var (small, large) = lower.Bytes < upper.Bytes ? (lower, upper) : (upper, lower);
            if (draft.IsFull || settled.Contains(small.Descriptor.Id) || !IsReady(small) || !IsReady(large)) continue;
            var (source, target) = (groups[small.Descriptor.Group], groups[large.Descriptor.Group]);
            if (small.Bytes > TinyBytes && (target.Surplus + small.Bytes > SizeTolerance * target.Share
                || small.Bytes - source.Surplus > SizeTolerance * source.Share)) continue;
            draft.TryMove(BalanceGoal.Merge, [RangePart.Whole(small)], target, _ => 0,
                $"range {small.Descriptor.Id} is small and idle, and joins its neighbour {large.Descriptor.Id}");
        }

        bool IsReady(RangeLoadSnapshot range) => range.IdleFor >= policy.MergeDelay && !range.Report.HasHistory
            && draft.IsFree(groups[range.Descriptor.Group]);
    }

    /// <summary>
    /// Finds pairs of small adjacent ranges. Ranges that have never been split or moved are excluded, which preserves
    /// the initial layout of the cluster or keyspace. The layout of an index only reflects that of its records.
    /// </summary>
    private static List<(RangeLoadSnapshot Lower, RangeLoadSnapshot Upper)> SmallNeighbours(ClusterSurvey survey,
        BalancingPolicy policy)
    {
        var ranges = survey.Groups.SelectMany(group => group.Ranges).ToDictionary(range => range.Descriptor.Id);
        var pairs = new List<(RangeLoadSnapshot, RangeLoadSnapshot)>();
        foreach (var (first, second) in survey.Map.Ranges.Zip(survey.Map.Ranges.Skip(1)))
        {
            if (((first.Epoch > 1 && second.Epoch > 1) || first.Keyspace.IsIndex)
                && HandOffRules.Precedes(first, second)
                && ranges.TryGetValue(first.Id, out var lower) && ranges.TryGetValue(second.Id, out var upper)
                && lower.Bytes + upper.Bytes <= policy.MergeBytesMax)
                pairs.Add((lower, upper));
        }
        return pairs;
    }
}
