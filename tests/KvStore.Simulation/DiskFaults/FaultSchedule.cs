namespace KvStore.Simulation.DiskFaults;

/// <summary>Injects the faults of a case, and keeps a list of them.</summary>
internal sealed class FaultSchedule(FaultyCluster cluster, CaseSetup setup, Random random)
{
    /// <summary>A fault is drawn again so often if it would destroy a last good copy.</summary>
    private const int SpareAttempts = 4;
    private const int SkippedWritesMax = 40, ReadsPerFault = 8;

    private readonly List<CaseFault> _injected = [];

    public IReadOnlyList<CaseFault> Injected => [.. _injected];

    public void InjectNow(Machine machine)
    {
        var own = new Random(random.Next());
        var count = own.Next(1, setup.FaultsAtOnceMax + 1);
        var wanted = machine.Disk.Faults.Count + count;
        for (var left = count + SpareAttempts; left > 0 && machine.Disk.Faults.Count < wanted; left--)
            machine.Disk.Inject(own);

        Collect(machine, machine.IsUp ? "running" : "stopped");
    }

    /// <summary>Injects a fault into each machine at one of the writes that an operation causes there.</summary>
    public void InjectDuring(string name, IReadOnlyList<Machine> machines, Action operation)
    {
        foreach (var machine in machines)
            machine.Disk.InjectAtWrite(random, skippedWrites: random.Next(random.Next(1, SkippedWritesMax)));
        operation();

        foreach (var machine in machines)
        {
            var hadTooFewWrites = machine.Disk.CancelPendingFault();
            Collect(machine, name);
            if (hadTooFewWrites) InjectNow(machine);
        }
    }

    /// <summary>Repeats a read, each time with another bit flipped, so that no fault hides the next one.</summary>
    public void FlipBitsDuring(Machine machine, Action read)
    {
        for (var count = ReadsPerFault * setup.FaultsAtOnceMax; count > 0; count--)
            machine.Disk.WithFlippedBit(random, read);
        Collect(machine, "backup");
    }

    /// <summary>Flips a bit without asking <see cref="GoodCopies"/>, so the caller must leave a good copy.</summary>
    public void FlipBitIn(Machine machine, WrittenBlock block)
    {
        machine.Disk.FlipBitAt(random, block.Path, block.Offset + random.Next(block.Content.Length));
        Collect(machine, "crashed");
    }

    private void Collect(Machine machine, string moment)
    {
        foreach (var fault in machine.Disk.Faults.Skip(_injected.Count(known => known.Node == machine.Id)))
        {
            _injected.Add(new CaseFault(machine.Id, fault, moment));
            cluster.Log.Write($"FAULT on node {machine.Id} ({moment}): {fault} [{fault.Path}]");
        }
    }
}
