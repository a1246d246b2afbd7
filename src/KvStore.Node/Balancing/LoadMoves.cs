namespace KvStore.Node.Balancing;

/// <summary>
/// Takes load from groups that have been too busy for long enough. A move leaves its target less busy than its source
/// was, so under a steady load the moves come to an end.
/// </summary>
internal static class LoadMoves
{
    /// <summary>A smaller fraction of a group's load is within the error of a range's samples.</summary>
    private const double PartMin = 0.09;

    /// <summary>The load of a whole range is counted, so a smaller fraction is still worth a move.</summary>
    private const double WholeMin = 0.02;

    /// <summary>A target should stay below this fraction of the load limit.</summary>
    private const double Headroom = 0.9;

    /// <summary>A move closes at most this fraction of the difference between the two groups.</summary>
    private const double GapUsedMax = 0.75;

    /// <summary>A source with load for more groups than this gives half away, so that two can split it.</summary>
    private const int SerialMovesMax = 7;

    private const double SplitCost = 0.3;

    public static void Plan(ClusterSurvey survey, BalancingPolicy policy, PlanDraft draft)
    {
        var level = Math.Max(survey.MeanLoad, policy.LoadMin / 2);
        foreach (var source in survey.Groups.Where(group => group.BusyFor >= policy.LoadDelay)
            .OrderByDescending(group => group.Load))
        {
            if (draft.IsFull) return;
            if (!draft.IsFree(source)) continue;
            foreach (var target in draft.TargetsFor(source, group => group.Load < level, group => level - group.Load))
                if (TryMove(survey, draft, source, target, level)) break;
        }
    }

    private static bool TryMove(ClusterSurvey survey, PlanDraft draft, GroupSurvey source, GroupSurvey target,
        double level)
    {
        var (surplus, gap, bytesMax) = (source.Load - level, source.Load - target.Load, draft.MoveBytes);
        // Where all groups have some load, filling them only to the mean would use up the ranges in tiny parts.
        var room = Math.Max(level - target.Load, Math.Min(level / 2, Headroom * survey.LoadLimit - target.Load));
        var wanted = surplus > SerialMovesMax * room ? gap / 2 : Math.Min(surplus, room);
        return draft.TryMove(BalanceGoal.Load, source.Ranges.SelectMany(RangePart.All), target,
            part => !part.IsLoadSteady || part.Load < (part.IsSplit ? PartMin : WholeMin) * source.Load
                || part.Load > GapUsedMax * gap ? null
                : PlanDraft.Miss(part.Load, wanted) + (part.IsSplit ? SplitCost : 0)
                    + Math.Log(1 + part.Bytes / bytesMax),
            BalanceText.LoadOf(source, survey));
    }
}
