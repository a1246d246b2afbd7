using KvStore.StateMachine.Placement;

namespace KvStore.Node.Balancing;

/// <summary>
/// Chooses the next hand-offs (docs/internals/balancing.md). It is a pure function of a survey. Placement policies come
/// first, then indexes, costly splits, load, size and merges, and no goal undoes the work of an earlier one.
/// </summary>
internal static class Planner
{
    public static BalancePlan Plan(ClusterSurvey survey, BalancingPolicy policy)
    {
        var draft = new BalancePlanBuilder(survey, policy);
        PlacementMoves.Plan(survey, draft);
        if (survey is { Obstacle: null, Map.Balancing: BalancingMode.On })
        {
            foreach (var pool in survey.Pools.Where(IsSettled))
            {
                draft.Indexes.Plan(pool, draft);
                foreach (var split in pool.CostlySplits.Where(split => split.Age >= policy.ReturnDelay))
                    split.Undo(pool, draft);
                LoadMoves.Plan(pool, policy, draft);
                SizeMoves.Plan(pool, policy, draft);
                RangeMerges.Plan(pool, policy, draft);
            }
        }
        var (state, summary) = Explain(survey, policy, draft.Steps);
        if (state == BalanceState.Balanced && draft.Indexes.Blocker is { } blocker)
            (state, summary) = (BalanceState.Stuck, blocker);
        return new BalancePlan(draft.Steps, state, summary);
    }

    private static bool IsSettled(ClusterSurvey pool) =>
        pool.Groups.All(group => pool.Map.Policies.IsSettled(pool.Map.Find(group.Id)!));

    private static (BalanceState, string) Explain(ClusterSurvey survey, BalancingPolicy policy,
        IReadOnlyList<PlannedStep> steps)
    {
        if (survey.Map.HandOffs is [var running, ..]) return (BalanceState.Working, running.Reason);
        if (steps is [var first, ..]) return (BalanceState.Working, first.Reason);
        var busy = survey.Groups.Where(group => group.BusyFor is not null).MaxBy(group => group.Load);
        var uneven = survey.Groups.Where(group => group.UnevenFor is not null).MaxBy(group => Math.Abs(group.Surplus));
        var problem = busy is not null ? BalanceText.LoadOf(busy, PoolOf(busy))
            : uneven is not null ? BalanceText.SizeOf(uneven) : null;
        var obstacle = survey.Obstacle
            ?? survey.Groups.Select(group => group.Obstacle).FirstOrDefault(each => each is not null);
        if (problem is null)
            return survey.Obstacle is not null ? (BalanceState.Waiting, survey.Obstacle)
                : (BalanceState.Balanced, ExplainLoad(survey, policy) ?? (survey.IsTooSmall
                    ? "the groups differ in size, but by too little data to be worth a move"
                    : "every group is close to its share of the data, and none is too busy"));
        var left = survey.Groups
            .SelectMany(group => new[] { policy.LoadDelay - group.BusyFor, policy.SizeDelay - group.UnevenFor })
            .Where(time => time > TimeSpan.Zero).Min();
        var blocker = survey.Groups.Select(group => group.Blocker).FirstOrDefault(each => each is not null);
        // A group that is backing off after an aborted move does not count as a temporary obstacle. The cause of the
        // abort will remain when the backoff ends, so balancing is still reported as stuck.
        var isOnlyBlocked = survey.Obstacle is null && left is null
            && survey.Groups.All(group => group.Obstacle is null || group.Aborts > 0);
        var fullest = survey.Groups.MaxBy(group => group.Surplus)!;
        var undivided = fullest.Ranges.Sum(range => range.KeyspaceBytes < policy.SplitBytesMin ? range.Bytes : 0);
        return survey.Map.Balancing switch
        {
            BalancingMode.Off => (BalanceState.Waiting, $"{problem}; run kvctl cluster balance --enable"),
            BalancingMode.Paused => (BalanceState.Waiting, $"{problem}; run kvctl cluster balance --resume"),
            _ when blocker is not null && isOnlyBlocked => (BalanceState.Stuck, $"{problem}; {blocker}"),
            _ when obstacle is not null => (BalanceState.Waiting, $"{problem}; {obstacle}"),
            _ when left is { } time =>
                (BalanceState.Waiting, $"{problem}; the planner acts if this lasts another {BalanceText.Time(time)}"),
            _ when busy is not null && LoadMoves.IsKeptByCrossings(PoolOf(busy), busy) => (BalanceState.Stuck,
                $"{problem}; a split would not pay, because too many transactions or indexed writes would cross it"),
            _ when busy is null && undivided > fullest.Share =>
                (BalanceState.Balanced, ExplainLoad(survey, policy) ?? $"{BalanceText.SizeOf(fullest)}, but a keyspace "
                    + $"below {BalanceText.Size(policy.SplitBytesMin)} is not split for its size"),
            _ => (BalanceState.Stuck, $"{problem}; no permitted move or cut helps now, see kvctl range list"),
        };

        ClusterSurvey PoolOf(GroupLoadSnapshot group) => survey.Pools.First(pool => pool.Groups.Contains(group));
    }

    /// <summary>Describes a costly split or an uneven load that needs no move now, or returns null.</summary>
    private static string? ExplainLoad(ClusterSurvey survey, BalancingPolicy policy)
    {
        if (survey.Pools.SelectMany(pool => pool.CostlySplits).MaxBy(each => each.Age) is { } split)
            return survey.Map.Balancing != BalancingMode.On || split.Age >= policy.ReturnDelay ? split.Reason
                : $"{split.Reason}; it is undone in {BalanceText.Time(policy.ReturnDelay - split.Age)} if this lasts";
        var heaviest = survey.Pools.SelectMany(pool => pool.Groups.Where(group => group.Load > pool.LoadLimit))
            .MaxBy(group => group.Load);
        return heaviest?.Utilization < policy.UtilizationHigh ? BalanceText.SpareCapacityOf(heaviest, policy)
            : heaviest is { IsLoadImmovable: true } ? BalanceText.ImmovableLoadOf(heaviest) : null;
    }
}
