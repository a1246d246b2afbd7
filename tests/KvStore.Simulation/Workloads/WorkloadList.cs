using KvStore.Simulation.CrossGroup;
using KvStore.Simulation.Indexes;
using KvStore.Simulation.Running;
using KvStore.Simulation.Updates;

namespace KvStore.Simulation.Workloads;

/// <summary>All workloads. To add one, write its class and list it here.</summary>
internal static class WorkloadList
{
    /// <summary>Which seeds or options select a workload when the command line does not name it.</summary>
    private enum Runs { Usual, Transactions, Elections, WhenNamed, AcrossGroups, AcrossGroupsWhenNamed }

    /// <summary>The command-line name that selects every workload marked <c>Runs.AcrossGroups</c>.</summary>
    private const string AllAcrossGroups = "cross";

    /// <summary>The workload that makes the nodes compress their log files.</summary>
    private const string WithCompression = "compression";

    /// <summary>
    /// Of every <c>SeedsInTurn</c> seeds, one seed runs the transaction workloads, one seed runs the election
    /// workloads, and the rest run the usual workloads. The workloads take turns because a run divides its clients
    /// among them: running all at once would leave each workload only one or two clients. The bugs that are planted to
    /// test the simulator are all detected without a transaction seed or an election seed.
    /// </summary>
    private const ulong SeedsInTurn = 32, TransactionsAt = 12, ElectionsAt = 28;

    private static readonly (string Name, Func<SimulationRun, IWorkload> Make, Runs Runs)[] All =
    [
        ("register", run => new RegisterWorkload(run), Runs.Usual),
        ("counter", run => new CounterWorkload(run), Runs.Usual),
        ("bank", run => new BankWorkload(run), Runs.Transactions),
        ("append", run => new AppendWorkload(run), Runs.Transactions),
        ("lock", run => new LockWorkload(run, Fencing.On), Runs.Usual),
        ("lock-without-fencing", run => new LockWorkload(run, Fencing.Off), Runs.WhenNamed),
        ("election", run => new ElectionWorkload(run), Runs.Elections),
        ("watch", run => new WatchWorkload(run, "watch"), Runs.WhenNamed),
        ("watch-progress", run => new WatchProgressWorkload(run), Runs.WhenNamed),
        ("lease", run => new LeaseWorkload(run), Runs.Usual),
        ("lease-deadlines", run => new LeaseDeadlines(run), Runs.WhenNamed),
        ("downtime", run => new DowntimeWorkload(run), Runs.WhenNamed),
        ("sessions", run => new AbandonedSessions(run), Runs.Usual),
        ("late-requests", run => new LateRequests(run), Runs.WhenNamed),
        ("idempotency-keys", run => new LateRequests(run) { UsesNamedSessions = true }, Runs.WhenNamed),
        ("large-results", run => new LateRequests(run) { UsesNamedSessions = true, HasLargeResults = true },
            Runs.WhenNamed),
        ("keyspaces", run => new KeyspaceWorkload(run), Runs.WhenNamed),
        ("load", run => new LoadWorkload(run), Runs.WhenNamed),
        (ReclaimWorkload.WorkloadName, run => new ReclaimWorkload(run), Runs.WhenNamed),
        (WithCompression, run => new ReclaimWorkload(run), Runs.WhenNamed),
        ("etcd", run => new EtcdWorkload(run), Runs.WhenNamed),
        ("standby", run => new StandbyWorkload(run), Runs.WhenNamed),
        ("standby-indexes", run => new StandbyIndexWorkload(run), Runs.WhenNamed),
        ("cross-bank", run => new TransferWorkload(run, "cross-bank"), Runs.AcrossGroups),
        ("cross-fence", run => new FencedTransferWorkload(run, "cross-fence"), Runs.AcrossGroups),
        ("cross-append", run => new ListAppendWorkload(run, "cross-append"), Runs.AcrossGroups),
        ("cross-skew", run => new WriteSkewWorkload(run, "cross-skew"), Runs.AcrossGroups),
        ("cross-phantom", run => new PhantomWorkload(run, "cross-phantom"), Runs.AcrossGroups),
        ("cross-order", run => new OrderedWritesWorkload(run, "cross-order"), Runs.AcrossGroups),
        ("cross-restore", run => new RestoreWorkload(run, "cross-restore"), Runs.AcrossGroups),
        ("cross-watch", run => new WatchWorkload(run, "cross-watch"), Runs.AcrossGroups),
        ("cross-hot", run => new HotKeyWorkload(run, "cross-hot"), Runs.AcrossGroups),
        ("updates", run => new UpdateWorkload(run), Runs.AcrossGroupsWhenNamed),
        (IndexWorkload.WorkloadName, run => new IndexWorkload(run), Runs.AcrossGroupsWhenNamed),
        (FieldOptionWorkload.WorkloadName, run => new FieldOptionWorkload(run), Runs.AcrossGroupsWhenNamed),
    ];

    public static IReadOnlyList<string> Names { get; } = [.. All.Select(each => each.Name), AllAcrossGroups];

    public static bool CrossesGroups(string? names) =>
        names is not null && All.Any(each =>
            each.Runs is Runs.AcrossGroups or Runs.AcrossGroupsWhenNamed && IsNamed(each.Name, each.Runs, names));

    public static bool Reclaims(string? names) =>
        names is not null && IsNamed(ReclaimWorkload.WorkloadName, Runs.WhenNamed, names);

    public static bool Compresses(string? names) =>
        names is not null && IsNamed(WithCompression, Runs.WhenNamed, names);

    /// <summary>
    /// Creates the workloads listed in <paramref name="names"/>. If the list is null, the run's seed selects the
    /// workloads. The run's clients are divided among the workloads.
    /// </summary>
    public static IReadOnlyList<IWorkload> Make(SimulationRun run, string? names)
    {
        var ofSeed = (run.Seed % SeedsInTurn) switch { TransactionsAt => Runs.Transactions,
            ElectionsAt => Runs.Elections, _ => Runs.Usual };
        return [.. All.Where(each => names is null ? each.Runs == ofSeed : IsNamed(each.Name, each.Runs, names))
            .Where(each => !run.Options.MovesRanges || !NeedsFixedRanges(each.Name)).Select(each => each.Make(run))];
    }

    /// <summary>
    /// Whether the workload refers to ranges by id, and therefore cannot run while ranges are split, moved or merged.
    /// </summary>
    public static bool NeedsFixedRanges(string name) =>
        name is "cross-restore" or "downtime" or "lease-deadlines" or "watch-progress";

    private static bool IsNamed(string name, Runs runs, string names) =>
        names.Split(',').Any(given => given == name || given == AllAcrossGroups && runs == Runs.AcrossGroups);
}
