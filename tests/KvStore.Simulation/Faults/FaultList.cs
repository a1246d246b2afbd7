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

    /// <summary>
    /// Additional faults for runs across groups. Adding them to <see cref="All"/> would change the fault plans of all
    /// seeds.
    /// </summary>
    public static IReadOnlyList<IFault> AcrossGroups { get; } =
        [new SlowTakeover(), new CutBetweenLeaders(), new RepeatedFrames()];

    /// <summary>
    /// Faults that leave a node or a link working badly. They have a schedule of their own, beside the other faults.
    /// </summary>
    public static IReadOnlyList<IFault> Degradations { get; } =
    [
        new SlowDisk(), new StarvedNode(), new WrongMtu(), new ThinLink(), new LossyLink(), new ConnectionResets(),
        new FlappingLink(),
    ];

    /// <summary>Additional faults for runs with regions.</summary>
    public static IReadOnlyList<IFault> AcrossRegions { get; } = [new RegionLoss(), new RegionIsolation()];

    /// <summary>Additional faults for runs with a paged index.</summary>
    public static IReadOnlyList<IFault> InPages { get; } = [new FlippedIndexPage()];

    /// <summary>
    /// The faults that can be selected by name. They include "no-space", which uses up a disk's whole reserve at once,
    /// "memory", "cut-link", "wal-faults" and "suspend". These occur only when they are selected by name.
    /// </summary>
    public static IEnumerable<IFault> Nameable =>
    [
        .. All, .. AcrossGroups, .. AcrossRegions, .. InPages, new DiskFull("no-space", roomMax: 4096),
        .. Degradations, new ShortOfMemory(), new CutLink(), new CorruptWals(), new SuspendMachine(),
    ];
}
