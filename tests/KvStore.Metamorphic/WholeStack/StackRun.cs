using KvStore.Client;
using KvStore.Metamorphic.WholeStack.Procedures;
using KvStore.Metamorphic.WholeStack.Workloads;
using KvStore.Metamorphic.WholeStack.World;
using KvStore.Simulation;
using KvStore.Simulation.World;

namespace KvStore.Metamorphic.WholeStack;

/// <summary>
/// Runs one seed. Clients and an operator work through brief faults and then one lasting fault. After that, the
/// workloads check their histories, and the operator finishes.
/// </summary>
internal sealed class StackRun
{
    private const int Clients = 3;
    private static readonly TimeSpan RunMax = TimeSpan.FromMinutes(4);

    private readonly StackWorld _world;
    private readonly Procedure _procedure;
    private readonly List<Workload> _workloads;
    private readonly string _procedureName;
    private string _phase = "the start";
    private bool _isOver;

    public StackRun(ulong seed, TextWriter? trace, StackOptions options)
    {
        (_procedureName, var create, var hasSpareNodes) =
            options.HasProcedure ? ProcedureList.Of(seed) : ProcedureList.None;
        var world = _world = new StackWorld(seed, new SimulationOptions
        {
            Trace = trace, Upgrades = _procedureName == "upgrade", HasSpareNodes = hasSpareNodes,
        })
        {
            // The period has no common factor with those of the procedures and the recipes.
            LastingFault = options.LastingFault ?? (seed % 9 is 2 or 7 ? QuorumLoss.FaultName
                : seed % 15 == 1 ? LockLeaderIsolation.FaultName : null),
        };
        _procedure = create(world);
        _workloads = options.Workloads?.Select(type => (Workload)Activator.CreateInstance(type, world)!).ToList()
            ?? DrawWorkloads(seed, world);
    }

    public TimeSpan Simulated => _world.Now;

    public bool Runs(string workload) => _workloads.Exists(each => each.GetType().Name == workload);

    public override string ToString() => $"{_procedureName}, "
        + $"{string.Join('+', _workloads.Select(workload => workload.GetType().Name))}, "
        + $"{Simulated.TotalSeconds:F1} s, trace {_world.TraceHash:x16}";

    /// <summary>Returns the first violation, or null.</summary>
    public async Task<string?> RunAsync()
    {
        _world.Clock.After(RunMax, () => _world.Findings.Report(ProgressCheck.Name, $"{_phase} does not finish"));
        try
        {
            await _world.DriveAsync(RunPhasesAsync());
            return _world.FirstFinding is { } finding ? $"{finding.Check}: {finding.Message}" : null;
        }
        catch (Exception e)
        {
            return $"{_phase}: {(e is ViolationException ? e.Message : e.ToString())}";
        }
    }

    private List<Workload> DrawWorkloads(ulong seed, StackWorld world)
    {
        List<Workload> all =
        [
            new Registers(world), new Counters(world), new Bank(world), new Watches(world), new Leases(world),
            new HttpCalls(world), new PrefixRestores(world),
            new Locks(world), new Queues(world), new Indexes(world), new RangeMoves(world), new Keyspaces(world),
            new NewClients(world), new PlainCalls(world), new Overviews(world),
        ];
        if (_procedureName == "switchover") all.RemoveAll(workload => !workload.SurvivesSwitchover);
        var random = VirtualRandom.Stream(seed, "workloads");
        List<Workload> workloads = [.. all.OrderBy(_ => random.Next()).Take(3 + random.Next(3))];
        // Watches have the most ways to fail over, above all while their ranges change. Overviews cost little.
        var watches = workloads.Exists(each => each is Watches) || random.Chance(25);
        workloads =
            [.. workloads.Union(all.Where(each => each is Overviews || (watches && each is Watches or RangeMoves)))];
        // An incident lasts too long for the cost of moves, and an upgrade starts without per-tenant indexes.
        if (workloads.Exists(each => each is Indexes) && _procedureName is not ("incident" or "upgrade"))
            workloads.Add(new TenantMoves(world) { Merges = !watches });
        if (_procedureName != "switchover") workloads.Add(new Holders(world));
        if (seed % 3 == 1 && _procedureName != "switchover") workloads.Add(new Catalog.Names(world));
        // Two seeds in seven add recipes. The procedures' turns have another period, so they all meet them.
        Workload[] recipes =
        [
            new Elections(world), new Permits(world), new UniqueIds(world), new EventStreams(world),
            new Schedulers(world),
        ];
        if (seed % 7 is 3 or 4 && _procedureName != "switchover")
            workloads.AddRange(recipes.OrderBy(_ => random.Next()).Take(3));
        if (_procedureName != "switchover") workloads.Add(new HealthyGroups(world));
        return workloads;
    }

    private async Task RunPhasesAsync()
    {
        var site = _world.Primary;
        await site.StartAsync();
        await SpreadZonesAsync();
        await _procedure.PrepareAsync();
        List<Caller> callers = [.. Enumerable.Range(1, Clients).Select(NewCaller)];
        foreach (var caller in callers)
        {
            await caller.Client.Cluster.MapAsync();
            foreach (var workload in _workloads) await workload.PrepareAsync(caller);
        }

        _phase = "the healing";
        var load = Task.WhenAll(callers.SelectMany(caller => _workloads.Select(each => RepeatAsync(each, caller))));
        var lasting = _workloads.Any(each => each is Watches) ? ProgressCheck.WatchBound : ProgressCheck.CallBound;
        var faults = site.DisturbAsync(briefSeconds: 10, _procedure.Serving == site ? lasting.TotalSeconds + 4 : 0);
        await _world.PassUpToAsync(6);
        var procedure = _procedure.DuringFaultsAsync();
        await faults;
        _phase = $"the procedure {_procedureName}";
        await procedure;
        await _world.PassAsync(1);

        (_phase, _isOver) = ("the last step of the workloads", true);
        await load;
        _phase = "the final check of the workloads";
        await using (var client = _world.Connect(_procedure.Serving))
            foreach (var workload in _workloads) await workload.FinishAsync(client);
        foreach (var caller in callers) await caller.Client.DisposeAsync();
        _phase = $"the end of the procedure {_procedureName}";
        // A static table keeps a closed client's job dispatchers, and so this whole run, until their next tick.
        await Task.WhenAll(_procedure.AfterwardsAsync(), _world.PassAsync(1.1));
        if (_world.Sites is not [_, var copy]) return;
        _phase = "the check of the second site";
        await using var successor = _world.Connect(copy);
        foreach (var workload in _workloads) await workload.CheckCopyAsync(successor);
    }

    private async Task SpreadZonesAsync()
    {
        await using var client = _world.Connect(_world.Primary);
        var core = _world.Primary.Core;
        foreach (var zone in Workload.Zones[1..])
            await client.Cluster.SplitRangeAsync(zone,
                new() { TargetGroup = 1 + (core.RangeOf(zone)!.Group.Value % (ulong)core.Shape.DataGroups) });
    }

    private Caller NewCaller(int number)
    {
        var isBehindProxy = _world.Random.Chance(25);
        var options = new KvClientOptions { Transport = _world.Random.Chance(30) ? KvTransport.Unary : default };
        var name = $"client {number} ({options.Transport}{(isBehindProxy ? ", proxy" : "")})";
        options.LoggerFactory = new WatchFailoverCheck(_world, name);
        var sites = new[] { _world.Primary, _procedure.Serving }.Distinct();
        var client = KvClient.Create(sites.Select(site => site.Endpoints(isBehindProxy)),
            _world.Attach(options, _world.Application, isBehindProxy, _world.Random.Chance(50) ? number % 3 : null));
        return new Caller(_world, client, name, ProgressCheck.CallBound);
    }

    private async Task RepeatAsync(Workload workload, Caller caller)
    {
        while (!_isOver)
        {
            await _world.PassUpToAsync(_world.Primary.RareAnswers.AreEnabled ? 0.3 : 1);
            await workload.StepAsync(caller);
        }
    }
}
