using KvStore.Client;
using KvStore.Metamorphic.WholeStack.World;
using KvStore.Simulation;
using KvStore.Simulation.Faults;

namespace KvStore.Metamorphic.WholeStack.Overloads;

/// <summary>
/// Runs one seed. Greedy callers keep seconds of work in flight at one node. The cluster must keep its throughput and
/// its leaders, serve a modest client and renew its lease, and be as fast as before soon after the load.
/// </summary>
/// <remarks>
/// Simulated code takes no time, so small log entries and slow syncs give the cluster its limited capacity.
/// </remarks>
internal sealed class OverloadRun
{
    private const int EntryBytes = 1 << 10, PutsInFlight = 6000, PutsAtCapacity = 256;
    private const double ThroughputMin = 0.8;

    private static readonly TimeSpan LoadTime = TimeSpan.FromSeconds(3), RecoveryTime = TimeSpan.FromSeconds(2),
        ModestBound = TimeSpan.FromMilliseconds(400), IdleBound = TimeSpan.FromMilliseconds(100),
        RunMax = TimeSpan.FromMinutes(2);

    private readonly StackWorld _world;
    private readonly GreedyApi _api;
    private double _capacity, _throughput;
    private TimeSpan _slowestModest;

    public OverloadRun(ulong seed, TextWriter? trace = null)
    {
        _world = new StackWorld(seed, new SimulationOptions { Trace = trace });
        _api = (GreedyApi)(seed % (ulong)Enum.GetValues<GreedyApi>().Length);

        var shape = Site.Cluster.Configure!;
        Site.Cluster.Configure = options => shape(options) with { EntryBytesMax = EntryBytes };
    }

    private Site Site => _world.Primary;

    private long Refusals =>
        Site.Cluster.Nodes.Sum(node => Site.ServerOf(node)?.Server.Admission.ReadCounts().Refusals ?? 0);

    private long Elections =>
        Site.Cluster.Nodes.SelectMany(node => node.Node.Status().Replicas).Sum(replica => replica.TimesLed);

    public override string ToString() => $"{_api}, {_throughput:F0} of {_capacity:F0} puts per second, {Refusals} "
        + $"refusals, modest calls up to {_slowestModest.TotalMilliseconds:F0} ms, trace {_world.TraceHash:x16}";

    /// <summary>Returns the first violation, or null.</summary>
    public Task<string?> RunAsync() => _world.CheckAsync(RunPhasesAsync, RunMax);

    private static void Require(bool holds, string violation)
    {
        if (!holds) throw new ViolationException(violation);
    }

    private async Task RunPhasesAsync()
    {
        await Site.StartAsync();
        var syncMilliseconds = 8 + _world.Random.Next(6);
        foreach (var node in Site.Cluster.Nodes) SlowDisk.Slow(node, syncMilliseconds);
        await _world.PassAsync(5);

        await using var modest = _world.Connect(Site);
        await using var lease = await modest.Leases.GrantAsync(TimeSpan.FromSeconds(2));
        await modest.PutAsync("load/modest", "first");
        var load = new GreedyLoad(_world, _api, _world.Random.Pick(Site.Cluster.Nodes), 8 + _world.Random.Next(24));
        var elections = Elections;

        _capacity = await MeasureAsync(load, PutsAtCapacity, TimeSpan.FromSeconds(1));
        Require(Refusals == 0, "calls were refused without an overload");

        var calls = CallModestlyAsync(modest, until: _world.Now + LoadTime);
        var loadEnds = _world.Now + LoadTime;
        _throughput = await MeasureAsync(load, _api == GreedyApi.Grpc ? 2 * PutsInFlight : PutsInFlight, LoadTime);
        await calls;
        Require(_throughput >= ThroughputMin * _capacity, "the throughput has fallen under the overload");
        // Flow control slows the sessions of the SDK down instead.
        Require(Refusals > 0 || _api == GreedyApi.Sdk, "no call was refused");
        Require(Elections == elections, "the overload has caused an election");
        Require(lease.SafeFor > TimeSpan.Zero, "the overload has cost the modest client its lease");

        await _world.PassAsync(Math.Max(0, (loadEnds + RecoveryTime - _world.Now).TotalSeconds));
        await PutWithinAsync(modest, IdleBound);
        await CompareAsync(modest, load.Acknowledged);
    }

    /// <summary>Returns the puts per second that succeed while the load lasts.</summary>
    private async Task<double> MeasureAsync(GreedyLoad load, int puts, TimeSpan time)
    {
        var before = load.Acknowledged.Count;
        var running = load.RunAsync(puts, until: _world.Now + time);
        await _world.PassAsync(time.TotalSeconds);
        var rate = (load.Acknowledged.Count - before) / time.TotalSeconds;

        await running;
        return rate;
    }

    private async Task CallModestlyAsync(KvClient modest, TimeSpan until)
    {
        while (_world.Now < until)
        {
            await _world.PassUpToAsync(0.1);
            await PutWithinAsync(modest, ModestBound);
        }
    }

    private async Task PutWithinAsync(KvClient modest, TimeSpan bound)
    {
        var began = _world.Now;
        await modest.PutAsync("load/modest", "value");

        var duration = _world.Now - began;
        if (duration > _slowestModest) _slowestModest = duration;
        Require(duration <= bound, $"a put of the modest client has taken {duration.TotalMilliseconds:F0} ms");
    }

    private static async Task CompareAsync(KvClient client, HashSet<string> acknowledged)
    {
        var stored = await client.CountAsync(KvRange.Prefix(GreedyLoad.Prefix));
        Require(stored == acknowledged.Count, $"{acknowledged.Count} puts have succeeded, but {stored} are stored");
    }
}
