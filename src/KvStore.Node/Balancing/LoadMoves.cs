namespace KvStore.Node.Balancing;

/// <summary>
/// Moves load away from groups that have been too busy for long enough. A move leaves its target less busy than its
/// source was, including the cost of the transactions that it divides, so balancing converges under a steady load.
/// </summary>
internal static class LoadMoves
{
    /// <summary>The extra load, in operations, that a transaction across groups puts on each of them.</summary>
    public const double CrossingCharge = 2;

    /// <summary>
    /// The minimum fraction of a group's load that a split moves. Less would be within the sampling error.
    /// </summary>
    private const double PartMin = 0.09;

    /// <summary>
    /// The minimum fraction of a group's load for moving a whole range. It is lower than for a split, because a range's
    /// total load is counted and not sampled.
    /// </summary>
    private const double WholeMin = 0.02;

    /// <summary>A target should stay below this fraction of the load limit.</summary>
    private const double Headroom = 0.9;

    /// <summary>A move transfers at most this fraction of the load difference between the two groups.</summary>
    private const double GapUsedMax = 0.75;

    /// <summary>
    /// If a source group's surplus load would fill more target groups than this, a move transfers half of the load
    /// difference between source and target. Both groups can then move load to further groups in parallel.
    /// </summary>
    private const int SerialMovesMax = 7;

    private const double SplitCost = 0.3, CrossingCost = 4;

    public static void Plan(ClusterSurvey survey, BalancingPolicy policy, BalancePlanBuilder draft)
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

    /// <summary>Whether only the cost of transactions across groups prevents a move of the group's load.</summary>
    public static bool IsKeptByCrossings(ClusterSurvey pool, GroupLoadSnapshot group)
    {
        var gap = group.Load - pool.Groups.Min(other => other.Load);
        return PartsOf(group).Any(part => Pays(part, group, gap, charge: 0))
            && !PartsOf(group).Any(part => Pays(part, group, gap, CrossingCharge));
    }

    private static IEnumerable<RangePart> PartsOf(GroupLoadSnapshot group) =>
        group.Ranges.SelectMany(range => RangePart.All(group, range));

    private static bool Pays(RangePart part, GroupLoadSnapshot source, double gap, double charge) => part.IsLoadSteady
        && part.Load - charge * part.Crossing >= (part.IsSplit ? PartMin : WholeMin) * source.Load
        && part.Load + charge * part.Crossing <= GapUsedMax * gap;

    private static bool TryMove(ClusterSurvey survey, BalancePlanBuilder draft, GroupLoadSnapshot source,
        GroupLoadSnapshot target,
        double level)
    {
        var (surplus, gap, bytesMax) = (source.Load - level, source.Load - target.Load, draft.MoveBytes);
        // Let the target group's load rise above the mean. Otherwise, when all groups already have some load, each move
        // could transfer only a little load, and the moves would create many tiny ranges.
        var room = Math.Max(level - target.Load, Math.Min(level / 2, Headroom * survey.LoadLimit - target.Load));
        var wanted = surplus > SerialMovesMax * room ? gap / 2 : Math.Min(surplus, room);
        // A whole range comes first if it relieves the source as much as a split must.
        return TryAny(PartsOf(source).Where(part => !part.IsSplit && part.Load >= PartMin * source.Load))
            || TryAny(PartsOf(source));

        bool TryAny(IEnumerable<RangePart> parts) => draft.TryMove(BalanceGoal.Load, parts, target,
            part => !Pays(part, source, gap, CrossingCharge) ? null
                : BalancePlanBuilder.Miss(part.Load, wanted) + (part.IsSplit ? SplitCost : 0)
                    + CrossingCost * part.Crossing / source.Load + Math.Log(1 + part.Bytes / bytesMax),
            BalanceText.LoadOf(source, survey));
    }
}
