using KvStore.Client;
using KvStore.Jepsen.Workloads.Serializability;
using KvStore.Linearizability;
using KvStore.Metamorphic.WholeStack.World;
using KvStore.Simulation;

namespace KvStore.Metamorphic.WholeStack.Transactions;

/// <summary>Runs one seed of generated transactions, and requires a strictly serial order for them.</summary>
internal sealed class TransactionsRun
{
    private const int Callers = 8, LoadSeconds = 7;
    private const uint LeasedCountersVersion = 10;
    private static readonly TimeSpan RunMax = TimeSpan.FromMinutes(6);

    private readonly StackWorld _world;
    private readonly Random _random;
    private readonly GeneratorScene _scene;
    private readonly GeneratedHistory _history;
    private readonly CommitPaths _paths;
    private readonly LostPrepares? _lostPrepares;
    private readonly TransactionFaults _faults;
    private readonly int _groups;
    private readonly bool _startsAtOldVersion, _onlyRaces;
    private long? _upgradeBegan, _upgradeReachedAllNodes;
    private bool _isOver;

    public TransactionsRun(ulong seed, CommitCoverage coverage, TextWriter? trace = null)
    {
        var setup = new TransactionsSetup(seed);
        (_faults, _startsAtOldVersion, _onlyRaces) = (setup.Faults, setup.StartsAtOldVersion, setup.OnlyRaces);

        _world = new StackWorld(seed, new SimulationOptions { Trace = trace, Upgrades = _startsAtOldVersion });
        _groups = Math.Min(setup.Groups, _world.Primary.Core.Shape.DataGroups);
        _random = new Random(_world.Random.Next(int.MaxValue));
        _scene = _onlyRaces ? GeneratorScene.OfRaces(_random) : new GeneratorScene(_random);
        _history = new GeneratedHistory(() => _world.Clock.Now.Nanoseconds);
        _paths = new CommitPaths(_world, coverage);
        _lostPrepares = _faults == TransactionFaults.LostPrepares ? new LostPrepares(_world, _random) : null;
    }

    public override string ToString() => $"{_groups} groups, faults {_faults}, "
        + $"{(_startsAtOldVersion ? "old" : "newest")} version, {_history.Calls.Count()} calls, "
        + $"{_history.Calls.Count(call => call.IsUnknown)} unknown, {_world.Now.TotalSeconds:F1} s, "
        + $"trace {_world.TraceHash:x16}";

    /// <summary>Returns the first violation, or null.</summary>
    public async Task<string?> RunAsync()
    {
        _world.Clock.After(RunMax, () => _world.Findings.Report(ProgressCheck.Name, "the run does not finish"));
        try
        {
            await _world.DriveAsync(RunPhasesAsync());
        }
        catch (Exception e)
        {
            return e.ToString();
        }

        foreach (var call in _history.Calls) call.CounterLeases = CounterLeasesOf(call);
        foreach (var call in _history.Calls) _world.Log(call.ToString);
        if (_world.FirstFinding is { } finding) return $"{finding.Check}: {finding.Message}";

        var (verdict, text) = new SerialOrderSearch(_history.Calls, _scene.HasUniqueCodes).Run();
        return verdict == Verdict.Linearizable ? null : text;
    }

    private CounterLeases CounterLeasesOf(GeneratedCall call)
    {
        if (!_startsAtOldVersion || call.Began >= _upgradeReachedAllNodes) return CounterLeases.Kept;

        var precedesUpgrade = _upgradeBegan is null || (!call.IsUnknown && call.Ended < _upgradeBegan);
        return precedesUpgrade ? CounterLeases.Detached : CounterLeases.KeptOrDetached;
    }

    private void ObserveUpgrade()
    {
        var hasReachedAllNodes = _world.Primary.Core.Cluster.Nodes
            .All(node => node.IsUp && node.Node.Map is { ClusterVersion: >= LeasedCountersVersion });
        if (hasReachedAllNodes) _upgradeReachedAllNodes ??= _world.Clock.Now.Nanoseconds;
    }

    private async Task RunPhasesAsync()
    {
        await _world.Primary.StartAsync();
        await using var admin = _world.Connect(_world.Primary);
        var changes = new SceneChanges(_scene, _history, _groups);
        await changes.PrepareAsync(admin, _random);

        // Callers that share a client also meet in its batches and in its queues for contended keys.
        var clients = Enumerable.Range(0, _random.Next(2, Callers + 1)).Select(_ => Connect()).ToList();
        List<Task> load =
        [
            .. Enumerable.Range(0, Callers).Select(number => CallRepeatedlyAsync(clients[number % clients.Count])),
            RepeatAsync(() => changes.ReplaceIndexAsync(admin, _random, BeforeDropAsync), _random.NextDouble()),
            RepeatAsync(() => changes.RearrangeAsync(admin, _random), pauseSecondsMax: _random.Next(1, LoadSeconds)),
            RepeatAsync(() => changes.ReplaceLeaseAsync(admin, _random), pauseSecondsMax: 3),
            RepeatAsync(() => changes.ReplaceTokenAsync(admin), pauseSecondsMax: 3),
        ];
        if (_startsAtOldVersion && _random.Chance(40)) load.Add(RepeatAsync(() => UpgradeAsync(admin), LoadSeconds));

        await DisturbAsync();
        _isOver = true;
        await Task.WhenAll(load);

        await new GeneratedClient(admin, _scene, _history).ReadEverythingAsync();
        foreach (var client in clients) await client.DisposeAsync();
    }

    private Task BeforeDropAsync() => _lostPrepares?.StallNextCommitAsync() ?? _world.PassUpToAsync(0.3);

    private KvClient Connect()
    {
        var isBehindProxy = _random.Chance(25);
        var options = new KvClientOptions { Transport = _random.Chance(30) ? KvTransport.Unary : default };
        return KvClient.Create(
            _world.Primary.Endpoints(isBehindProxy), _world.Attach(options, _world.Application, isBehindProxy));
    }

    private async Task UpgradeAsync(KvClient admin)
    {
        _upgradeBegan ??= _world.Clock.Now.Nanoseconds;
        try
        {
            await admin.Cluster.UpgradeAsync();
        }
        catch (KvPreconditionFailedException e) when (_faults == TransactionFaults.All)
        {
            _world.Log(() => $"the upgrade needs all nodes: {e.Message}");
        }
    }

    private Task CallRepeatedlyAsync(KvClient client)
    {
        const double BeatSeconds = 0.05;
        var generated = new GeneratedClient(client, _scene, _history, _scene.SharesCommits ? null : _paths);

        return RepeatAsync(async () =>
        {
            // Most calls begin on a common beat, so that their commits overlap.
            if (_random.Chance(80)) await _world.PassAsync(BeatSeconds - (_world.Now.TotalSeconds % BeatSeconds));

            ObserveUpgrade();
            await generated.CallAsync(_random.Next());
        }, pauseSecondsMax: BeatSeconds / 2);
    }

    private async Task RepeatAsync(Func<Task> action, double pauseSecondsMax)
    {
        while (true)
        {
            await _world.PassUpToAsync(pauseSecondsMax);
            if (_isOver) return;

            try
            {
                await action();
            }
            catch (KvException e) when (_faults != TransactionFaults.None && GeneratedHistory.IsOutage(e))
            {
                _world.Log(() => $"a call has failed ({e.Outcome}): {e.Message}");
            }
        }
    }

    private async Task DisturbAsync()
    {
        // Each replacement of an index gives the races one chance, so they need more time.
        if (_lostPrepares is not null) await _lostPrepares.RunAsync(_onlyRaces ? 3 * LoadSeconds : LoadSeconds);
        else if (_faults == TransactionFaults.All) await _world.Primary.DisturbAsync(LoadSeconds, lastingSeconds: 0);
        else await _world.PassAsync(LoadSeconds);
    }
}
