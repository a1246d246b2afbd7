using KvStore.Node.Reports;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Balancing;

/// <summary>
/// Builds the planner's input from successive range reports, and tracks how long each group has been unbalanced and
/// each range has been idle. A new leader of the meta group starts with a new builder and measures these durations from
/// zero, which can only delay balancing.
/// </summary>
internal sealed class BalancingInputBuilder(BalancingPolicy policy)
{
    /// <summary>A range with fewer operations per second is idle.</summary>
    private const double IdleLoad = 1;

    /// <summary>After this many aborted moves in a row, their cause is unlikely to go away by itself.</summary>
    private const int AbortsTolerated = 3;

    private readonly Dictionary<GroupId, Trend> _groups = [];
    private Dictionary<RangeId, (ulong Revision, MonotonicTime Since)> _idle = [];
    private List<GroupDescriptor> _placement = [];
    private readonly Dictionary<GroupId, (double Weight, double Tolerance)> _shares = [];
    private readonly Dictionary<KeyspaceId, TimeSpan> _costlyFor = [];
    private int _nodes;
    private MonotonicTime _placedAt;
    private MonotonicTime? _surveyedAt;

    private sealed class Trend
    {
        public long? Bytes { get; set; }
        public double Load { get; set; }
        public double Utilization { get; set; }
        public bool IsApplyBound { get; set; }
        public bool IsMostlyRead { get; set; }
        public NodeId Leader { get; set; }
        public MonotonicTime? UnevenSince { get; set; }
        public TimeSpan BusyFor { get; set; }
        public List<RangeLoadSnapshot> Ranges { get; set; } = [];
        public string? Obstacle { get; set; }
        public string? BlockingBackup { get; set; }
    }

    /// <param name="map">The map from before the leaders were asked.</param>
    /// <param name="reports">The leaders' reports that match this map.</param>
    /// <param name="live">The nodes that respond.</param>
    /// <param name="history">The recently ended hand-offs.</param>
    /// <param name="now">The current time.</param>
    public ClusterSurvey Survey(ClusterMap map, IReadOnlyDictionary<RangeId, RangeReport> reports,
        IReadOnlySet<NodeId> live, HandOffHistory history, MonotonicTime now)
    {
        var groups = BalancingPolicy.SharedGroups(map);
        NotePlacement(map, groups, now);
        NoteIdleRanges(map, reports, now);
        var ranges = map.Ranges.ToLookup(range => range.Group);
        var sizes = new KeyspaceSizes(map, reports);
        foreach (var group in groups) NoteReports(map, group, [.. ranges[group.Id]], reports, sizes, live, now);
        var ledLoads = reports.GroupBy(each => (each.Value.Leader, map.Find(each.Key)!.Group), each => each.Value)
            .ToLookup(led => led.Key.Leader, led => led.Sum(report => report.OperationsPerSecond ?? 0));

        var elapsed = now - (_surveyedAt ?? now);
        _surveyedAt = now;
        var pools = PoolsOf(groups).Select(pool => SurveyPool(map, pool, history, ledLoads, elapsed, now))
            .Select(pool => pool with { CostlySplits = NoteCostlySplits(pool, elapsed) }).ToList();
        foreach (var gone in _costlyFor.Keys.Where(id => map.Find(id) is null).ToList()) _costlyFor.Remove(gone);
        return new ClusterSurvey(map, [.. pools.SelectMany(pool => pool.Groups).OrderBy(each => each.Id)], history, now)
        {
            Pools = pools, Obstacle = ObstacleOf(map, groups, now), IsTooSmall = pools.Exists(pool => pool.IsTooSmall),
        };
    }

    private static IEnumerable<List<GroupDescriptor>> PoolsOf(List<GroupDescriptor> groups) =>
        groups.GroupBy(group => group.Placement, (_, pool) => pool.ToList());

    private ClusterSurvey SurveyPool(ClusterMap map, List<GroupDescriptor> groups, HandOffHistory history,
        ILookup<NodeId, double> ledLoads, TimeSpan elapsed, MonotonicTime now)
    {
        var total = groups.Sum(group => _groups[group.Id].Bytes ?? 0);
        var loadLimit =
            Math.Max(policy.LoadMin, BalancingPolicy.LoadHigh * groups.Average(group => _groups[group.Id].Load));
        var isFullyReplicated = BalancingPolicy.IsFullyReplicated(groups);
        var tolerated = total < policy.ClusterBytesMin ? long.MaxValue : isFullyReplicated ? policy.MoveBytes : 0;
        var isTooSmall = false;
        return new ClusterSurvey(map, [.. groups.Select(SurveyOf)], history, now)
        {
            LoadLimit = loadLimit, IsTooSmall = isTooSmall,
        };

        GroupLoadSnapshot SurveyOf(GroupDescriptor group)
        {
            var (trend, (weight, tolerance)) = (_groups[group.Id], _shares[group.Id]);
            var (bytes, share) = (trend.Bytes ?? 0, (long)(weight * total / groups.Count));
            var isUneven = bytes > (1 + tolerance) * share || bytes < BalancingPolicy.SizeLow * share;
            if (isUneven && Math.Abs(bytes - share) <= tolerated) (isUneven, isTooSmall) = (false, true);
            trend.UnevenSince = isUneven ? trend.UnevenSince ?? now : null;
            // If every node holds every group, each node processes every write, whichever group takes it. A move can
            // only use another apply thread, or give reads to another machine. Without a utilization threshold, the
            // operator has asked to act on the rates alone.
            var isImmovable = isFullyReplicated && policy.UtilizationHigh > 0 && !trend.IsApplyBound
                && !(trend.IsMostlyRead && CanLeadOnSeveralMachines(map, group));
            // A group is not the cause of its leader's utilization if that node also leads a much busier group.
            var isBusy = trend.Load > loadLimit && trend.Utilization >= policy.UtilizationHigh && !isImmovable
                && ledLoads[trend.Leader].All(load => load <= 2 * trend.Load);
            if (trend.Obstacle is null) trend.BusyFor = Accumulate(trend.BusyFor, elapsed, isBusy, policy.LoadDelay);
            var (aborts, until, cause) = history.BackoffOf(group.Id, policy.Backoff);
            return new GroupLoadSnapshot(group.Id, bytes, share, trend.Load)
            {
                Utilization = trend.Utilization, IsLoadImmovable = isImmovable,
                Ranges = trend.Ranges, Aborts = aborts, UnevenFor = now - trend.UnevenSince,
                BusyFor = isBusy ? trend.BusyFor : null, Tolerance = tolerance, IsBackingOff = now < until,
                Obstacle = trend.Obstacle ?? (until is { } end && now < end
                    ? $"group {group.Id} waits {BalanceText.Time(end - now)} after an aborted hand-off: {cause}"
                    : null),
                Blocker = trend.BlockingBackup is { } backup
                    ? $"the continuous backup '{backup}' cannot follow ranges that move; continue it with the kvctl "
                        + "of this release, or release its retention hold"
                    : aborts >= AbortsTolerated && now < until
                        ? $"the last {aborts} moves of group {group.Id} were aborted: {cause}" : null,
            };
        }
    }

    /// <summary>Whether the voters in the group's most preferred regions run on more than one machine.</summary>
    private static bool CanLeadOnSeveralMachines(ClusterMap map, GroupDescriptor group) =>
        group.Voters.Select(voter => map.Find(voter.Node)!).GroupBy(node => group.Placement.RankOf(node.Region))
            .MinBy(rank => rank.Key) is { } preferred && !preferred.All(preferred.First().SharesMachineWith);

    /// <summary>
    /// Adds the time in which a condition holds, and subtracts twice the time in which it does not. A short dip then
    /// does not reset the total, and separate bursts do not add up.
    /// </summary>
    private static TimeSpan Accumulate(TimeSpan total, TimeSpan elapsed, bool holds, TimeSpan delay) =>
        TimeSpan.FromTicks(Math.Clamp((total + elapsed * (holds ? 1 : -2)).Ticks, 0, (delay * 1.5).Ticks));

    private List<CostlySplit> NoteCostlySplits(ClusterSurvey pool, TimeSpan elapsed)
    {
        // A missing report would make a keyspace look smaller and quieter than it is.
        if (pool.Groups.Any(group => group.Obstacle is not null)) return [];
        var found = CostlySplit.FindAll(pool, policy).ToDictionary(split => split.Keyspace.Id);
        var keyspaces = pool.Groups.SelectMany(group => group.Ranges, (_, range) => range.Descriptor.Keyspace);
        foreach (var id in keyspaces.Distinct())
            _costlyFor[id] =
                Accumulate(_costlyFor.GetValueOrDefault(id), elapsed, found.ContainsKey(id), policy.ReturnDelay);
        return [.. found.Select(each => each.Value with { Age = _costlyFor[each.Key] })];
    }

    /// <summary>Records that the planner has chosen this step.</summary>
    public void NoteBegun(PlannedStep step)
    {
        // The target group inherits the time for which the source group has been too busy. The load has already proved
        // to be persistent, so the target may pass part of it to a third group without waiting again.
        if (step.Goal == BalanceGoal.Load) _groups[step.Target].BusyFor = _groups[step.Range.Group].BusyFor;
        if (step.Goal == BalanceGoal.Load) _costlyFor.Remove(step.Range.Keyspace);
        // Reset the ranges' idle times, so that a failed step is not retried immediately.
        _idle.Remove(step.Range.Id);
        if (step.Neighbour is { } neighbour) _idle.Remove(neighbour.Id);
    }

    private void NotePlacement(ClusterMap map, List<GroupDescriptor> groups, MonotonicTime now)
    {
        // Treat a change in the number of active nodes as a placement change, because a node that has just joined is
        // about to receive replicas.
        var nodes = map.Nodes.Count(node => node is { IsExpected: false, State: NodeState.Active });
        if (nodes != _nodes || groups.Exists(group => group.Wanted.Count > 0)) (_nodes, _placedAt) = (nodes, now);
        if (groups.Count == _placement.Count && groups.Zip(_placement).All(pair =>
            pair.First.Id == pair.Second.Id && pair.First.Placement == pair.Second.Placement
            && pair.First.Replicas.SequenceEqual(pair.Second.Replicas))) return;
        (_placement, _placedAt) = (groups, now);
        foreach (var pool in PoolsOf(groups))
        {
            var weights = GroupSizeTargets.WeightsOf(pool);
            foreach (var (group, weight, tolerance) in pool.Zip(weights, GroupSizeTargets.TolerancesOf(pool, weights)))
                _shares[group.Id] = (weight, tolerance);
        }
    }

    private void NoteIdleRanges(ClusterMap map, IReadOnlyDictionary<RangeId, RangeReport> reports, MonotonicTime now)
    {
        var idle = new Dictionary<RangeId, (ulong Revision, MonotonicTime Since)>();
        foreach (var range in map.Ranges)
        {
            var wasIdle = _idle.TryGetValue(range.Id, out var old);
            if (reports.GetValueOrDefault(range.Id) is not { IsFromLeader: true } report)
            {
                if (wasIdle) idle[range.Id] = old;
            }
            else if (report.OperationsPerSecond is null or < IdleLoad)
                idle[range.Id] = wasIdle && old.Revision == report.Revision ? old : (report.Revision, now);
        }
        _idle = idle;
    }

    private void NoteReports(ClusterMap map, GroupDescriptor group, List<RangeDescriptor> ranges,
        IReadOnlyDictionary<RangeId, RangeReport> reports, KeyspaceSizes sizes, IReadOnlySet<NodeId> live,
        MonotonicTime now)
    {
        if (!_groups.TryGetValue(group.Id, out var trend)) _groups[group.Id] = trend = new Trend();
        var known = ranges.Select(range => reports.GetValueOrDefault(range.Id)).OfType<RangeReport>()
            .Where(report => report.IsFromLeader).ToList();
        var (running, isComplete) = (map.HandOffOf(group.Id), known.Count == ranges.Count);
        var isMeasured = known.TrueForAll(report => report is { OperationsPerSecond: not null, IsSampling: false });
        // Keep the earlier statistics while the group is the source or target of a hand-off, so that the moving data is
        // counted exactly once.
        if (isComplete && (running is null || trend.Bytes is null))
        {
            trend.Bytes = known.Sum(report => report.Bytes);
            var load = known.Sum(report => report.OperationsPerSecond ?? 0);
            trend.Load = isMeasured ? load : Math.Max(load, trend.Load);
            (trend.Utilization, trend.Leader) = known is [var any, ..] ? (any.Utilization, any.Leader) : default;
            trend.IsApplyBound = known.Exists(report => report.IsApplyBound);
            trend.IsMostlyRead = 2 * known.Sum(report => report.ReadsPerSecond) >= load;
        }
        trend.Ranges = !isComplete ? [] :
        [
            .. ranges.Where(range => !HandOffRules.IsPinned(map, range)).Select(range => new RangeLoadSnapshot(range,
                reports[range.Id], _idle.TryGetValue(range.Id, out var idle) ? now - idle.Since : TimeSpan.Zero)
            {
                KeyspaceBytes = sizes.Of(range),
            }),
        ];
        trend.BlockingBackup = trend.Ranges.Select(range => range.Report.BlockingBackup).Max();
        trend.Ranges.RemoveAll(range => range.Report.BlockingBackup is not null);
        trend.Obstacle = running is not null ? $"group {group.Id} is busy with hand-off {running.Id}"
            : ReplicaObstacle(map, group, live) is { } obstacle ? obstacle
            : !isComplete ? $"the leader of group {group.Id} has not reported its ranges"
            : known.Exists(report => report.IsSampling) || (!isMeasured && trend.Load > policy.LoadMin / 2)
                ? $"group {group.Id} is still measuring its ranges" : null;
    }

    private static string? ReplicaObstacle(ClusterMap map, GroupDescriptor group, IReadOnlySet<NodeId> live) =>
        group.Replicas.Where(replica => !replica.IsReadReplica).Select(replica =>
            map.IsLost(replica) ? $"group {group.Id} has lost its replica on node {replica.Node}"
            : !live.Contains(replica.Node) ? $"group {group.Id} has a replica on the unresponsive node {replica.Node}"
            : map.Find(replica.Node)!.State != NodeState.Active
                ? $"group {group.Id} has a replica on the draining node {replica.Node}" : null)
            .FirstOrDefault(obstacle => obstacle is not null);

    private string? ObstacleOf(ClusterMap map, List<GroupDescriptor> groups, MonotonicTime now) =>
        map.Groups.FirstOrDefault(group => group.Id != GroupId.Meta && group.Wanted.Count > 0) is { } moving
            ? $"a replica of group {moving.Id} is being moved or repaired, which comes first"
        : groups.Find(group => _groups[group.Id].Bytes is null) is { } silent
            ? $"the leader of group {silent.Id} has not reported its ranges"
        : now - _placedAt < policy.PlacementDelay && map.Nodes.Count > groups[0].Replicas.Count
            ? $"the nodes and replicas have been stable for less than {BalanceText.Time(policy.PlacementDelay)}"
        : null;
}
