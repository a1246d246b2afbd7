using System.Globalization;
using KvStore.Node;
using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Simulation.Balancing;

/// <summary>
/// Grows a modelled cluster to the largest size that the cluster map allows, and prints how well the cluster stays
/// balanced.
/// </summary>
internal sealed class LargeClusterRun
{
    private const int Cells = 1 << 18, Nodes = 50, Replicas = 3;
    private const double Gibibyte = 1L << 30, DataBytes = 250 * Gibibyte;
    private const double EvenLoad = 200_000, HotLoad = 50_000, NodeImbalanceMax = 1.3;

    /// <summary>
    /// The highest accepted load imbalance. It is slightly above the planner's limit, because the planner works with
    /// noisy load measurements.
    /// </summary>
    private const double LoadImbalanceMax = 1.1 * BalancingPolicy.LoadHigh;

    /// <summary>
    /// The cluster counts as settled when nothing has moved for <c>Quiet</c>, which is longer than the wait before an
    /// unresponsive node is replaced. <c>Limit</c> is the time allowed for settling.
    /// </summary>
    private static readonly TimeSpan Quiet = TimeSpan.FromMinutes(35), Limit = TimeSpan.FromHours(12);

    private readonly TextWriter _output;
    private readonly ModelData _data;
    private readonly ModelCluster _cluster;
    private readonly List<string> _failures = [];

    public LargeClusterRun(int seed, TextWriter output)
    {
        (_output, _data) = (output, new ModelData(Cells, seed));
        // Some regions of the keyspace are a hundred times as dense as others.
        var random = new Random(seed);
        var density = Enumerable.Range(0, Cells >> 10).Select(_ => Math.Pow(100, random.NextDouble())).ToArray();
        var scale = DataBytes / density.Sum() / (1 << 10);
        _data.SetBytes(cell => density[cell >> 10] * scale);
        LoadOf = cell => density[cell >> 10] * scale * EvenLoad / DataBytes;
        _cluster = new ModelCluster(_data, seed);
    }

    /// <summary>If set, each phase ends after this much virtual time, and its outcome is not judged.</summary>
    public TimeSpan? PhaseTime { get; init; }

    /// <summary>
    /// Returns the load of a <c>ModelData</c> cell when there is no hot spot. The load is proportional to the cell's
    /// size.
    /// </summary>
    private Func<int, double> LoadOf { get; }

    /// <summary>Returns false if the cluster did not settle in some phase, or settled out of balance.</summary>
    public bool Run()
    {
        _output.WriteLine($"{DataBytes / Gibibyte:0} GiB with {Replicas} replicas in three zones. A copy transfers "
            + $"{ModelCluster.CopyBytesPerSecond / (1 << 20):0} MiB per virtual second.");
        _output.WriteLine($"{"",-43}  settled  fullest  busiest               copied     minimum  planning ms");
        _output.WriteLine($"{"phase",-22} nodes groups ranges    after     node    group hand-offs        GiB"
            + "         GiB median   max");
        Phase("one range on 3 nodes", () => DataBytes * Replicas * (1 - 1.0 / _cluster.Groups.Count));
        Phase("growth from 3 nodes", () => Grow(24));
        _cluster.CutInto(BalancingPolicy.RangesForSizeMax);
        _data.SetLoad(LoadOf);
        Phase("growth from 24 nodes", () => Grow(Nodes));
        Phase("hot spot in one range", HeatOneRange);
        _cluster.CutInto(HandOffRules.RangesMax);
        var lost = _cluster.BytesOfLiveNodes().MaxBy(node => node.Value);
        Phase("loss of a node", () => Stop([lost.Key]) + lost.Value);
        var zone = _cluster.Map.Nodes.Where(node => node.Zone == _cluster.Map.Find(lost.Key)!.Zone)
            .Select(node => node.Id).Where(_cluster.IsLive).ToList();
        Phase("loss of a zone", () => Stop(zone));
        Phase("return of the zone", () =>
        {
            zone.ForEach(_cluster.Start);
            return 0;
        });
        _output.WriteLine("The fullest node and the busiest group are multiples of the mean.");
        foreach (var failure in _failures) _output.WriteLine($"FAILED: {failure}");
        return _failures.Count == 0;
    }

    /// <summary>
    /// Adds nodes, and returns the fewest bytes that must be copied: the new nodes' share of the data.
    /// </summary>
    private double Grow(int nodes)
    {
        var added = nodes - _cluster.Map.Nodes.Count;
        _cluster.GrowTo(nodes);
        return DataBytes * Replicas * added / nodes;
    }

    /// <summary>
    /// Adds a hot spot to one range. Returns the fewest bytes that must be copied to bring the load of the range's
    /// group back to the limit.
    /// </summary>
    private double HeatOneRange()
    {
        var range = _cluster.Ranges.OrderBy(_data.BytesOf).ElementAt(_cluster.Ranges.Count() / 2);
        var (start, end) = _data.CellsOf(range);
        _data.SetLoad(cell => LoadOf(cell) + (cell >= start && cell < end ? HotLoad / (end - start) : 0));
        var limit = BalancingPolicy.LoadHigh * (EvenLoad + HotLoad) / _cluster.Groups.Count;
        return Replicas * _data.BytesOf(range) * (_cluster.LoadOf(range.Group) - limit) / _data.LoadOf(range);
    }

    private double Stop(List<NodeId> nodes)
    {
        nodes.ForEach(_cluster.Stop);
        return 0;
    }

    /// <param name="name">The name of the row.</param>
    /// <param name="change">Changes the cluster, and returns the fewest bytes that must be copied in response.</param>
    private void Phase(string name, Func<double> change)
    {
        var (start, copied, handOffs) = (_cluster.Now, _cluster.Copied, _cluster.Ended.Count);
        _cluster.PlanningTimes.Clear();
        var minimum = change();
        if (PhaseTime is { } time) _cluster.RunFor(time);
        else _failures.AddRange(Problems(_cluster.RunUntilQuiet(Quiet, Limit)).Select(each => $"{name}: {each}"));
        var (fullest, busiest) = (_cluster.NodeImbalance, _cluster.LoadImbalance);
        var settled = _cluster.LastMoveAt > start ? _cluster.LastMoveAt - start : TimeSpan.Zero;
        var bytes = _cluster.Copied.HandOffs + _cluster.Copied.Replicas - copied.HandOffs - copied.Replicas;
        var times = _cluster.PlanningTimes.Select(each => each.TotalMilliseconds).DefaultIfEmpty().Order().ToList();
        _output.WriteLine(string.Create(CultureInfo.InvariantCulture,
            $"{name,-22} {_cluster.BytesOfLiveNodes().Count,5} {_cluster.Groups.Count,6} {_cluster.Map.Ranges.Count,6} "
            + $"{settled,8:h\\:mm\\:ss} {fullest,8:0.00} {(double.IsNaN(busiest) ? "-" : $"{busiest:0.00}"),8} "
            + $"{_cluster.Ended.Count - handOffs,9} {bytes / Gibibyte,10:0.0} {minimum / Gibibyte,11:0.0} "
            + $"{times[times.Count / 2],6:0.0} {times[^1],5:0.0}"));
    }

    private IEnumerable<string> Problems(bool hasSettled)
    {
        if (!hasSettled) yield return "the cluster did not settle";
        if (_cluster.NodeImbalance > NodeImbalanceMax) yield return "a node stays too full";
        if (_cluster.LoadImbalance > LoadImbalanceMax) yield return "a group stays too busy";
        if (_cluster.Groups.Exists(group => group.Replicas.Count(replica => _cluster.IsLive(replica.Node)) < 2))
            yield return "a group has lost its quorum";
    }
}
