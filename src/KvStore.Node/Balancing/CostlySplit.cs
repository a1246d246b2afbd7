using KvStore.StateMachine.Placement;

namespace KvStore.Node.Balancing;

/// <summary>
/// A small keyspace that pays for transactions across groups, although one group would serve it at least as well. It is
/// recognized from the current load alone, so neither the age nor the cause of the split matters.
/// </summary>
/// <param name="Keyspace">The keyspace.</param>
/// <param name="Home">The group in which its ranges should be.</param>
/// <param name="Strays">Its ranges in other groups. Their indexes follow through <see cref="IndexMoves"/>.</param>
internal sealed record CostlySplit(KeyspaceDescriptor Keyspace, GroupLoadSnapshot Home, List<RangeLoadSnapshot> Strays)
{
    /// <summary>A smaller fraction of operations across groups does not justify a move.</summary>
    private const double CrossingMin = 0.02;

    /// <summary>The joined keyspace must stay below this fraction of the limits at which it is split.</summary>
    private const double Headroom = 0.9;

    /// <summary>How long the split has not paid.</summary>
    public TimeSpan Age { get; init; }

    public string Reason =>
        $"the split of the keyspace '{Keyspace.Name}' does not pay, because its writes cross groups";

    /// <summary>Ranges that have never been split or moved are left out, which preserves an initial layout.</summary>
    public static IEnumerable<CostlySplit> FindAll(ClusterSurvey pool, BalancingPolicy policy) => pool.Groups
        .SelectMany(group => group.Ranges)
        .Where(range => range.Descriptor.Epoch > 1 && range.KeyspaceBytes < Headroom * policy.SplitBytesMin
            && pool.Map.FindIndex(range.Descriptor.Keyspace) is null)
        .GroupBy(range => range.Descriptor.Keyspace, (_, ranges) => Find(pool, policy, [.. ranges]))
        .OfType<CostlySplit>();

    /// <summary>Moves one of the ranges home.</summary>
    public void Undo(ClusterSurvey pool, BalancePlanBuilder draft)
    {
        if (draft.IsFull || !draft.IsFree(Home)) return;
        var free = pool.Groups.Where(draft.IsFree).Select(group => group.Id).ToHashSet();
        draft.TryMove(BalanceGoal.Rejoin, Strays.Select(RangePart.Whole), Home,
            part => free.Contains(part.Range.Group) ? 0 : null, Reason);
    }

    private static CostlySplit? Find(ClusterSurvey pool, BalancingPolicy policy, List<RangeLoadSnapshot> ranges)
    {
        var byGroup = ranges.ToLookup(range => range.Descriptor.Group);
        var parts = ranges.Sum(range => range.Report.PartsPerSecond);
        if (byGroup.Count == 1 || parts < Math.Max(1, CrossingMin * ranges.Sum(range => range.Load))) return null;
        var groups = pool.Groups.Where(group => byGroup.Contains(group.Id)).ToList();
        var home = groups.MaxBy(group => (byGroup[group.Id].Sum(range => range.Bytes), byGroup[group.Id].Count()))!;
        var strays = ranges.FindAll(range => range.Descriptor.Group != home.Id);

        var utilization = ranges.GroupBy(range => range.Report.Leader)
            .Sum(led => led.Max(range => range.Report.Utilization));
        // Two parts of a transaction become one operation.
        var joined = home.Load + strays.Sum(range => range.Load) - parts / 2;
        var busiest = groups.Max(group =>
            group.Load + LoadMoves.CrossingCharge * group.Ranges.Sum(range => range.Report.PartsPerSecond));
        return utilization < Headroom * policy.UtilizationHigh || joined < Headroom * busiest
            ? new CostlySplit(pool.Map.Find(ranges[0].Descriptor.Keyspace)!, home, strays) : null;
    }
}
