using KvStore.Raft;
using KvStore.Simulation.World;

namespace KvStore.Simulation.DiskFaults;

/// <summary>
/// One seeded case. It fills a cluster, injects faults between and during random operations, and requires the cluster
/// to become whole. Some cases then restart all nodes, because only a start reads every file.
/// </summary>
internal sealed class ClusterCase : IDisposable
{
    private const int StepsMax = 6;

    /// <summary>The time within which all nodes have written and sealed an entry.</summary>
    private static readonly TimeSpan SettleTime = TimeSpan.FromMilliseconds(100);

    private readonly int _seed;
    private readonly Random _random;
    private readonly CaseSetup _setup;
    private readonly FaultyCluster _cluster;
    private readonly Administration _administration;
    private readonly FaultSchedule _faults;
    private readonly List<RangeModel> _ranges = [];
    private readonly Writer _writer;
    private readonly Reader _reader;
    private readonly Healing _healing;
    /// <summary>The fault that has required an operator, or null.</summary>
    private string? _excuse;

    public ClusterCase(int seed, TextWriter? trace)
    {
        _seed = seed;
        _setup = SetupOf(seed);
        _random = RandomOf(seed, "steps");
        _cluster = new FaultyCluster(seed, _setup, trace);
        _administration = new Administration(_cluster, RandomOf(seed, "administration"));
        _faults = new FaultSchedule(_cluster, _setup, RandomOf(seed, "faults"));
        _writer = new Writer(_cluster, _ranges, _setup, RandomOf(seed, "writes"));
        _reader = new Reader(_cluster, _ranges, RandomOf(seed, "reads"));
        _healing = new Healing(_cluster, _writer, _reader);
    }

    public static CaseSetup SetupOf(int seed) => new(RandomOf(seed, "setup"));

    public CaseResult Run()
    {
        try
        {
            _cluster.Log.Write($"{_setup}");
            Fill();
            var replicas = ReplicaIds();

            if (_setup.FlipsBitsInBackups) BackUpWithFlippedBits();
            if (_setup.CrashesWithIdleGroups) CrashWithIdleGroups();
            else for (var steps = _random.Next(1, StepsMax + 1); steps > 0; steps--) Step();
            RequireHealing("after the faults");

            if (_random.Next(3) == 0 || _setup.Nodes == 1) RestartAll();

            if (_excuse is not null) return Result(Outcome.Operator, _excuse);
            return Result(_cluster.Machines.Any(machine => machine.Exits > 0) ? Outcome.Restarted
                : replicas.Except(ReplicaIds()).Except(_administration.Recopied).Any() ? Outcome.Rebuilt
                : _cluster.Log.HasNoticedFault ? Outcome.Repaired : Outcome.Harmless);
        }
        catch (CaseFailedException failure)
        {
            return Result(failure.Outcome, failure.Message);
        }
        catch (Exception unhandled)
        {
            return Result(Outcome.Crashed, unhandled.ToString());
        }
    }

    public void Dispose() => _cluster.Dispose();

    /// <summary>Each part has its own numbers, so that another schedule of the nodes changes few decisions.</summary>
    private static Random RandomOf(int seed, string part) =>
        new(VirtualRandom.Stream((ulong)seed, part).Next(int.MaxValue));

    private CaseResult Result(Outcome outcome, string detail = "") =>
        new(_seed, _setup, outcome, _faults.Injected, detail);

    private void Fill()
    {
        foreach (var machine in _cluster.Machines) machine.Start();
        if (!_cluster.Poll(() => _healing.FindFlaw() is null, TimeSpan.FromSeconds(30)))
            throw new CaseFailedException(Outcome.Stuck, $"before the faults: {_healing.FindFlaw()}");
        _ranges.AddRange(_administration.CreateRanges(_setup));

        _writer.Write(_writer.KeyCount + _random.Next(2 * _writer.KeyCount));
        if (_random.Next(2) == 0) Checkpoint();
        if (_setup.Compresses || _random.Next(2) == 0) Wait();

        var wals = _cluster.Machines.ToDictionary(machine => machine, machine => new WalCoverage(machine));
        _writer.Write(_random.Next(1, _writer.KeyCount));
        var isCovered = _random.Next(4) > 0;
        if (isCovered) Checkpoint();
        foreach (var (machine, wal) in wals) machine.Claims.NoteOldSegments(wal.FindUnchanged(), isCovered);
    }

    private void BackUpWithFlippedBits()
    {
        var machine = ChooseMachines()[0];
        if (_cluster.Copies.TryLoseAllStores(machine.Id))
            _reader.WithBackups(machine, backUp => _faults.FlipBitsDuring(machine, backUp));
    }

    private void Step()
    {
        switch (_random.Next(4))
        {
            case 0:
                foreach (var machine in ChooseMachines().Where(machine => machine.IsUp)) _faults.InjectNow(machine);
                break;
            case 1:
                var (name, operation) = ChooseOperation();
                _faults.InjectDuring(name, ChooseMachines(), operation);
                break;
            default:
                Outage();
                break;
        }

        if (_random.Next(4) > 0) _reader.ReadSome();
        for (var count = _random.Next(3); count > 0; count--) ChooseOperation().Run();
    }

    private (string Name, Action Run) ChooseOperation() => _random.Next(7) switch
    {
        0 or 1 => ("writes", Write),
        2 => ("checkpoint", WriteAndCheckpoint),
        3 => ("maintenance", Wait),
        4 or 5 => ("range move", MoveRange),
        _ => ("replica copy", CopyReplica),
    };

    /// <summary>
    /// Stops some nodes, of which the first may miss writes, and injects faults. The nodes then start in any order, so
    /// some may form a quorum before the others are back.
    /// </summary>
    private void Outage()
    {
        var stopped = ChooseMachines();
        StopOrKill(stopped[0]);
        if (_random.Next(3) > 0 && _cluster.Copies.TryLag(stopped[0].Id))
        {
            _cluster.Poll(HasLeaders, FaultyCluster.CallTime);
            if (_random.Next(3) > 0) Write();
            else WriteAndCheckpoint();
        }

        foreach (var machine in stopped.Skip(1)) StopOrKill(machine);
        foreach (var machine in Shuffled(stopped)) _faults.InjectNow(machine);

        foreach (var machine in Shuffled(stopped))
        {
            machine.Start();
            var hasQuorum = _cluster.Up.Count > _setup.Nodes / 2;
            if (hasQuorum && _random.Next(4) > 0) _cluster.Poll(HasLeaders, 2 * FaultyCluster.CallTime);
            else if (_random.Next(4) == 0) _cluster.RunFor(TimeSpan.FromMilliseconds(_random.Next(4000)));
        }

        _cluster.Poll(HasLeaders, 2 * FaultyCluster.CallTime);
    }

    /// <summary>
    /// Makes single writes, during which the other groups are idle, and kills all nodes. Two or three nodes then lose
    /// a batch of a different write each, so every entry keeps two good copies.
    /// </summary>
    private void CrashWithIdleGroups()
    {
        List<(Machine Machine, WrittenBlock Block)> victims = [];
        foreach (var machine in Shuffled(_cluster.Machines).Take(_random.Next(2, _setup.Nodes + 1)))
        {
            _cluster.RunFor(SettleTime);
            var wal = new WalCoverage(machine);
            _writer.Write(count: 1);
            _cluster.RunFor(SettleTime);
            if (wal.FindFirstWritten() is { } block) victims.Add((machine, block));
        }

        _writer.Write(_random.Next(2));
        foreach (var machine in _cluster.Machines) _cluster.Kill(machine);
        foreach (var (machine, block) in victims.Where(victim => victim.Block.IsUnchanged))
            _faults.FlipBitIn(machine, block);
        foreach (var machine in Shuffled(_cluster.Machines)) machine.Start();
    }

    private void Write() => _writer.Write(_random.Next(1, _random.Next(2) == 0 ? 30 : _writer.KeyCount));

    private void WriteAndCheckpoint()
    {
        Write();
        Checkpoint();
    }

    private void Checkpoint()
    {
        // Followers learn of the last commit with the next heartbeat.
        _cluster.RunFor(TimeSpan.FromMilliseconds(200));
        _cluster.Log.Write("checkpoint");
        foreach (var machine in _cluster.Up) machine.RequestCheckpoints();
        _cluster.RunFor(TimeSpan.FromMilliseconds(200));
    }

    /// <summary>Gives the nodes time to compact their history, and to reclaim and compress their logs.</summary>
    private void Wait() => _cluster.RunFor(TimeSpan.FromMilliseconds(_random.Next(1000, 5000)));

    private void MoveRange()
    {
        _administration.BeginMove(_ranges[_random.Next(_ranges.Count)]);
        _cluster.RunFor(TimeSpan.FromMilliseconds(_random.Next(5, 500)));
    }

    private void CopyReplica()
    {
        _administration.BeginCopy(ChooseMachines()[0].Id, _cluster.Groups[_random.Next(_cluster.Groups.Count)]);
        _cluster.RunFor(TimeSpan.FromMilliseconds(_random.Next(200, 3000)));
    }

    private void StopOrKill(Machine machine)
    {
        if (_random.Next(3) == 0) _cluster.Kill(machine);
        else _cluster.Stop(machine);
    }

    private void RestartAll()
    {
        foreach (var machine in _cluster.Machines) StopOrKill(machine);
        foreach (var machine in _cluster.Machines) machine.Start();
        RequireHealing("after the last restart");
    }

    private void RequireHealing(string moment)
    {
        _cluster.Log.Write($"healing {moment}");
        if (_healing.Await() is not { } flaw) return;
        if (_excuse is not null || FindExcuse(flaw) is not { } excuse)
            throw new CaseFailedException(Outcome.Stuck, $"{moment}: {flaw}");

        _excuse = $"A restart was needed because of: {excuse.Fault}";
        RestartAll();
    }

    /// <summary>A single node keeps serving with a corrupt index page, and asks its operator for a restart.</summary>
    private CaseFault? FindExcuse(string flaw) =>
        _setup.Nodes > 1 || !flaw.Contains($"/{FileKinds.IndexPages}.", StringComparison.Ordinal) ? null
        : _faults.Injected.FirstOrDefault(each => each.Fault.ToString().Contains(
            $" {FileKinds.IndexPages}.", StringComparison.Ordinal));

    private bool HasLeaders() => _cluster.Groups.All(group => _cluster.LeaderOf(group) is not null);

    /// <summary>Returns some or all machines, in a random order.</summary>
    private Machine[] ChooseMachines() =>
        [.. Shuffled(_cluster.Machines).Take(_random.Next(2) == 0 ? _setup.Nodes : _random.Next(1, _setup.Nodes + 1))];

    private Machine[] Shuffled(IEnumerable<Machine> machines)
    {
        var shuffled = machines.ToArray();
        _random.Shuffle(shuffled);
        return shuffled;
    }

    private List<ReplicaId> ReplicaIds() =>
        [.. _cluster.Map!.Groups.SelectMany(group => group.Replicas).Select(replica => replica.Id)];
}
