namespace KvStore.Simulation.Faults;

/// <summary>All kinds of faults. To add one, write its class and list it here.</summary>
internal static class FaultList
{
    public static IReadOnlyList<IFault> All { get; } =
    [
        new KillProcess(), new PowerCut(), new PowerCutOfAll(), new CrashAtDiskOperation(), new IsolateNode(),
        new Partition(hasBridge: false), new Partition(hasBridge: true), new OneWayCut(),
        new PartialPartition(), new BadWeather(), new SlowLink(), new PauseProcess(), new PauseInside(),
        new StallWorker(), new FailingSync(), new DiskFull(), new CrowdAtFullDisk(), new ClockDrift(),
        new TransferLeadership(),
        new OrderlyStop(flipsBits: false), new OrderlyStop(flipsBits: true),
        new CorruptFile(), new WipedNode(), new CorruptSnapshot(),
    ];

    /// <summary>Every run across groups has these too. In <see cref="All"/>, they would change all seeds.</summary>
    public static IReadOnlyList<IFault> AcrossGroups { get; } =
        [new SlowTakeover(), new CutBetweenLeaders(), new RepeatedFrames()];

    /// <summary>Every run with regions has these too.</summary>
    public static IReadOnlyList<IFault> AcrossRegions { get; } = [new RegionLoss(), new RegionIsolation()];

    /// <summary>Every run with a paged index has these too.</summary>
    public static IReadOnlyList<IFault> InPages { get; } = [new FlippedIndexPage()];

    /// <summary>The faults that a world can name. Only a named fault takes a disk's whole reserve at once.</summary>
    public static IEnumerable<IFault> Nameable =>
    [
        .. All, .. AcrossGroups, .. AcrossRegions, .. InPages, new DiskFull("no-space", roomMax: 4096),
        new ShortOfMemory(),
    ];
}
