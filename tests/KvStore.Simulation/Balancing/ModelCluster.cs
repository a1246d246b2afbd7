using System.Diagnostics;
using Google.Protobuf;
using KvStore.Node;
using KvStore.Node.Balancing;
using KvStore.Node.Reports;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Simulation.Balancing;

/// <summary>
/// Models a cluster without Raft or storage, in steps of one virtual second. The model runs the production code for the
/// cluster map, the placement of groups and replicas, the profiler and the planner. Copying a range or a replica moves
/// no data and only takes virtual time.
/// </summary>
internal sealed class ModelCluster
{
    public const double CopyBytesPerSecond = 100 << 20;

    private const int Founders = 3, Zones = 3;

    private static readonly KeyspaceDescriptor Keyspace = new(new KeyspaceId(100), "model", Colocation.Anywhere);
    private static readonly TimeSpan Step = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The time that a new range needs before its request rate is known and enough requests have been sampled.
    /// </summary>
    private static readonly TimeSpan MeasuringTime = TimeSpan.FromSeconds(4);

    private readonly NodeOptions _defaults = new() { Id = default, DataDirectory = "", Founders = [], Token = "" };
    private readonly Dictionary<NodeId, MonotonicTime> _downSince = [];
    private readonly Dictionary<GroupId, MonotonicTime> _replicaCopies = [];
    private readonly Dictionary<ulong, MonotonicTime> _handOffCopies = [];
    private readonly Dictionary<RangeId, MonotonicTime> _arrivals = [];
    private readonly Random _random;
    private HandOffHistory _history = HandOffHistory.Empty;
    private BalancingInputBuilder _surveyor;
    private (ulong Revision, MonotonicTime Next) _planned, _placed;

    /// <summary>Starts three nodes in three zones, whose data is in one range.</summary>
    public ModelCluster(ModelData data, int seed, BalancingPolicy? policy = null)
    {
        Policy = policy ?? new();
        (Data, _random, _surveyor) = (data, new Random(seed), new BalancingInputBuilder(Policy));
        var first = InitialClusterMap.Build(new BootstrapSettings("model",
            [.. Enumerable.Range(1, Founders).Select(i =>
            new InitialNode(new((ulong)i), $"n{i}:1", $"n{i}:2", ZoneOf(i)))],
            _defaults.DataGroups, _defaults.ReplicasPerGroup));
        (first.ClusterVersion, first.Balancing) = (ClusterVersions.Newest, true);
        var map = ClusterMapCodec.TryBuild(first)!;
        var range = new RangeDescriptor(new(map.LastRange.Value + 1), 1, new GroupId(1), Keyspace.Id, default, default)
        {
            Colocation = Keyspace.Colocation,
        };
        Map = map.Next(replicasPerGroup: _defaults.ReplicasPerGroup, keyspaces: [.. map.Keyspaces, Keyspace],
            ranges: [.. map.Ranges, range]);
    }

    public BalancingPolicy Policy { get; }
    public ModelData Data { get; }
    public ClusterMap Map { get; private set; }
    public MonotonicTime Now { get; private set; }

    /// <summary>The plan from the most recent balancing round.</summary>
    public BalancePlan? Plan { get; private set; }

    /// <summary>Every hand-off (the move of a range to another group) that has ended, oldest first.</summary>
    public List<(HandOff HandOff, MonotonicTime At)> Ended { get; } = [];

    /// <summary>The wall-clock time that each balancing round took to build the planner's input and to plan.</summary>
    public List<TimeSpan> PlanningTimes { get; } = [];

    /// <summary>The bytes that nodes have received through hand-offs, and through copies of replicas.</summary>
    public (double HandOffs, double Replicas) Copied { get; private set; }

    /// <summary>When the last hand-off or replica copy ended.</summary>
    public MonotonicTime LastMoveAt { get; private set; }

    /// <summary>
    /// Returns true for a hand-off that should be aborted instead of completed when its copy finishes.
    /// </summary>
    public Func<HandOff, bool> Aborts { get; set; } = _ => false;

    /// <summary>The operations per second that saturate a group.</summary>
    public double GroupCapacity { get; set; } = 1000;

    /// <summary>Whether a group's capacity is that of its apply thread, and not that of its leader's CPUs.</summary>
    public bool IsApplyBound { get; set; } = true;

    /// <summary>The fraction of the operations that would cross any split.</summary>
    public double CrossingFraction { get; set; }

    /// <summary>The fraction of the operations that are reported as parts of transactions across groups.</summary>
    public double PartFraction { get; set; }

    /// <summary>Each reported load is wrong by up to this fraction.</summary>
    public double LoadNoise { get; set; } = 0.1;

    /// <summary>
    /// Whether the ranges report that they have revision history. False models ranges that have been compacted since
    /// their last write.
    /// </summary>
    public bool HasHistory { get; set; } = true;

    public IEnumerable<RangeDescriptor> Ranges => Map.Ranges.Where(range => range.Keyspace == Keyspace.Id);

    public List<GroupDescriptor> Groups => BalancingPolicy.SharedGroups(Map);

    public bool IsLive(NodeId node) => !_downSince.ContainsKey(node);

    public double BytesOf(GroupId group) => Ranges.Where(range => range.Group == group).Sum(Data.BytesOf);

    public double LoadOf(GroupId group) => Ranges.Where(range => range.Group == group).Sum(Data.LoadOf);

    public Dictionary<NodeId, double> BytesOfLiveNodes()
    {
        var nodes = Map.Nodes.Where(node => IsLive(node.Id)).ToDictionary(node => node.Id, _ => 0.0);
        foreach (var (group, bytes) in Groups.Select(group => (group, BytesOf(group.Id))))
            foreach (var replica in group.Replicas.Where(replica => IsLive(replica.Node))) nodes[replica.Node] += bytes;
        return nodes;
    }

    /// <summary>The fullest live node's bytes as a multiple of the mean.</summary>
    public double NodeImbalance => BytesOfLiveNodes().Values is var bytes ? bytes.Max() / bytes.Average() : 0;

    /// <summary>The busiest group's load as a multiple of the mean.</summary>
    public double LoadImbalance =>
        Groups.Select(group => LoadOf(group.Id)).ToList() is var loads ? loads.Max() / loads.Average() : 0;

    public void GrowTo(int nodes)
    {
        for (var i = Map.Nodes.Count + 1; i <= nodes; i++)
            Apply(new()
            {
                AddNode = new()
                {
                    ClientAddress = $"n{i}:1", PeerAddress = $"n{i}:2", Zone = ZoneOf(i),
                    Incarnation = ByteString.CopyFromUtf8($"n{i}"),
                },
            });
    }

    public void Stop(NodeId node) => _downSince[node] = Now;

    public void Start(NodeId node) => _downSince.Remove(node);

    public void SetMode(BalancingMode mode) => Apply(new() { SetBalancing = (uint)mode });

    /// <summary>
    /// Simulates a new leader of the meta group. The new leader knows the history of hand-offs, but has none of the
    /// measurements that its predecessor collected.
    /// </summary>
    public void ChangeMetaLeader() => _surveyor = new BalancingInputBuilder(Policy);

    /// <summary>
    /// Halves the widest ranges without moving them, until the cluster has the given number of ranges.
    /// </summary>
    public void CutInto(int count)
    {
        var (ranges, last) = (Map.Ranges.ToList(), Map.LastRange.Value);
        while (ranges.Count < count)
        {
            var widest = ranges.Where(range => range.Keyspace == Keyspace.Id)
                .MaxBy(range => Data.CellsOf(range) is var (from, to) ? to - from : 0)!;
            var (start, end) = Data.CellsOf(widest);
            var key = ModelData.KeyOf((start + end) / 2);
            ranges.Remove(widest);
            ranges.Add(widest with { Id = new RangeId(++last), Epoch = widest.Epoch + 1, End = key });
            ranges.Add(widest with { Id = new RangeId(++last), Epoch = widest.Epoch + 1, Start = key });
        }
        Map = Map.Next(ranges: ranges, lastRange: new RangeId(last));
    }

    /// <summary>Gives neighbouring ranges to different groups, without any copy.</summary>
    public void ScatterRanges() => Map = Map.Next(ranges:
    [
        .. Map.Ranges.Select((range, i) =>
            range.Keyspace == Keyspace.Id ? range with { Group = Groups[i % Groups.Count].Id } : range),
    ]);

    public void RunFor(TimeSpan time)
    {
        for (var end = Now + time; Now < end;) Tick();
    }

    /// <summary>Returns true once nothing has moved for <paramref name="quiet"/>, or false at the limit.</summary>
    public bool RunUntilQuiet(TimeSpan quiet, TimeSpan limit)
    {
        for (var start = Now; Now - start < limit; Tick())
            if (Now - start >= quiet && Now - LastMoveAt >= quiet && _replicaCopies.Count + _handOffCopies.Count == 0)
                return true;
        return false;
    }

    private static string ZoneOf(int node) => $"zone-{node % Zones}";

    private void Tick()
    {
        Now += Step;
        foreach (var (id, _) in _handOffCopies.Where(copy => copy.Value <= Now).ToList()) EndHandOff(id);
        foreach (var (group, _) in _replicaCopies.Where(copy => copy.Value <= Now).ToList()) EndReplicaCopy(group);
        if (Map.Revision != _placed.Revision || Now >= _placed.Next) Place();
        if (Map.Revision != _planned.Revision || Now >= _planned.Next) RunPlanner();
    }

    private void Place()
    {
        var silence = new NodeLiveness(node => _downSince.TryGetValue(node, out var since) ? Now - since : default,
            _defaults.ElectionTimeoutMax, _defaults.MoveBackAfter, _defaults.ReplaceSilentAfter);
        // The meta group's leader proposes five changes per second.
        for (var i = 0; i < 5 && MapChangePlanner.Of(Map, silence) is { } change; i++)
        {
            Apply(change);
            if (change.TakeMoveBack is { } back) _replicaCopies.Remove(new GroupId(back.GroupId));
            foreach (var group in Map.Groups.Where(group => group.Wanted.Count > 0))
                _replicaCopies.TryAdd(group.Id, CopyEnd(BytesOf(group.Id)));
        }
        _placed = (_replicaCopies.Count > 0 && Map.Revision != _placed.Revision ? 0 : Map.Revision, Now + Step * 30);
    }

    private void EndReplicaCopy(GroupId id)
    {
        var group = Map.Find(id)!;
        var added = group.Wanted.Where(wanted => group.Replicas.All(replica => replica.Id != wanted.Id)).ToList();
        if (id != GroupId.Meta && added.Exists(replica => !IsLive(replica.Node))) return;
        _replicaCopies.Remove(id);
        if (id != GroupId.Meta)
            (Copied, LastMoveAt) = ((Copied.HandOffs, Copied.Replicas + added.Count * BytesOf(id)), Now);
        Apply(new()
        {
            CopyReplicas = new()
            {
                GroupId = id.Value, ConfigurationIndex = group.ConfigurationIndex + 1,
                Voters = { IdsOf(ReplicaKind.Voter) }, Learners = { IdsOf(ReplicaKind.Learner) },
            },
        });

        IEnumerable<ulong> IdsOf(ReplicaKind kind) =>
            group.Wanted.Where(replica => replica.Kind == kind).Select(replica => replica.Id.Value);
    }

    private void RunPlanner()
    {
        var loads = Ranges.ToLookup(range => range.Group, Data.LoadOf);
        // Each group is modelled with a leader of its own.
        var reports = Map.Ranges.ToDictionary(range => range.Id, range => ReportOf(range) with
        {
            Leader = new NodeId(range.Group.Value), Utilization = Math.Min(1, loads[range.Group].Sum() / GroupCapacity),
        });
        var live = Map.Nodes.Select(node => node.Id).Where(IsLive).ToHashSet();
        var started = Stopwatch.GetTimestamp();
        _history = _history.With(Map, Now, UnixMilliseconds);
        var survey = _surveyor.Survey(Map, reports, live, _history, Now);
        Plan = Planner.Plan(survey, Policy);
        PlanningTimes.Add(Stopwatch.GetElapsedTime(started));
        _planned = (Map.Revision, Now + Balancer.IntervalAfter(survey));
        foreach (var step in Plan.Steps)
        {
            _surveyor.NoteBegun(step);
            var begun = Map.HandOffs.Count;
            Apply(step.ToCommand(survey.Map, UnixMilliseconds));
            _handOffCopies[Map.HandOffs[begun].Id] = CopyEnd(Data.BytesOf(Map.HandOffs[begun].Moved));
        }
    }

    private RangeReport ReportOf(RangeDescriptor range)
    {
        if (range.Keyspace != Keyspace.Id) return new RangeReport(0, 0, 0, default, null) { IsFromLeader = true };
        var isNew = _arrivals.TryGetValue(range.Id, out var arrived) && Now - arrived < MeasuringTime;
        var load = Data.LoadOf(range) * (1 + LoadNoise * (2 * _random.NextDouble() - 1));
        var profile = Data.ProfileOf(range, Keyspace.Sharding);
        if (CrossingFraction > 0)
            profile = profile with { Cuts = [.. profile.Cuts.Select(cut => cut with { Crossing = CrossingFraction })] };
        return new RangeReport(0, Data.BytesOf(range), isNew ? null : load, default, null)
        {
            IsFromLeader = true, HasHistory = HasHistory, Profile = profile, IsApplyBound = IsApplyBound,
            PartsPerSecond = PartFraction * load,
        };
    }

    private void EndHandOff(ulong id)
    {
        var handOff = Map.FindHandOff(id)!;
        Apply(Aborts(handOff) ? new() { AbortHandOff = new() { Id = id } } : new() { CommitHandOff = id });
        Apply(new() { EndHandOff = id });
        _handOffCopies.Remove(id);
        Ended.Add((Map.FindHandOff(id)!, Now));
        LastMoveAt = Now;
        if (Ended[^1].HandOff.Phase == HandOffPhase.Aborted) return;
        _arrivals[handOff.Moved.Id] = _arrivals[(handOff.Kept ?? handOff.Moved).Id] = Now;
        var replicas = handOff.IsMerge ? 0 : Map.Find(handOff.TargetGroup)!.Replicas.Count;
        Copied = (Copied.HandOffs + (double)replicas * Data.BytesOf(handOff.Moved), Copied.Replicas);
    }

    private long UnixMilliseconds => Now.Nanoseconds / 1_000_000;

    private MonotonicTime CopyEnd(double bytes) => Now + TimeSpan.FromSeconds(bytes / CopyBytesPerSecond) + Step;

    private void Apply(ChangeClusterMap command)
    {
        var change = ClusterMapChanges.Apply(Map, command);
        if (change.Refusal is { } reason)
            throw new InvalidOperationException($"the map refused {command}: {reason.Message}");
        Map = change.Map ?? Map;
    }
}
