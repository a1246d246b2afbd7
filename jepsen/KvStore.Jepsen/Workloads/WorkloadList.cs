using KvStore.Client;
using KvStore.Jepsen.Workloads.AcrossRanges;
using KvStore.Jepsen.Workloads.EtcdApi;
using KvStore.Jepsen.Workloads.HttpApi;
using KvStore.Jepsen.Workloads.HttpSdks;
using KvStore.Jepsen.Workloads.Indexes;
using KvStore.Jepsen.Workloads.Liveness;
using KvStore.Jepsen.Workloads.Standby;

namespace KvStore.Jepsen.Workloads;

/// <summary>The definition of a workload and its checker.</summary>
/// <param name="Name">The name on the command line.</param>
/// <param name="Summary">A one-line description for the help text.</param>
/// <param name="Begin">Creates the workload instance for one run.</param>
/// <param name="Judge">Checks a recorded history. It reads a file, so that old histories can be checked again.</param>
internal sealed record WorkloadKind(string Name, string Summary, Func<IWorkload> Begin,
    Func<string, CancellationToken, HistoryCheckResult> Judge)
{
    /// <summary>
    /// Whether calls may block on other clients, for example while waiting for a lock. Their latency then says nothing
    /// about the cluster's health.
    /// </summary>
    public bool CallsWaitForOthers { get; init; }

    /// <summary>Whether its clients can switch to TLS during a run.</summary>
    public bool SupportsTls { get; init; } = true;

    /// <summary>Whether the workload itself switches the cluster to TLS, and so needs certificates.</summary>
    public bool NeedsTls { get; init; }

    /// <summary>Whether its clients pick a node for each request. The SDK always calls the leader.</summary>
    public bool PicksNodes { get; init; }
}

/// <summary>The registry of all workloads.</summary>
internal static class WorkloadList
{
    public static IReadOnlyList<WorkloadKind> All { get; } =
    [
        new("register", "puts, gets and deletes on a few keys", () =>
            new RegisterWorkload(), HistoryCheckResult.ByChecker),
        BasicWorkloads.Cas,
        new("counter", "increments and gets of a few counters", () => new CounterWorkload(), CounterHistory.Judge),
        new("bank", "transactional transfers between accounts, and atomic reads of all accounts",
            () => new BankWorkload(), HistoryCheckResult.ByChecker),
        new("append", "transactional appends to lists, and atomic reads of all lists",
            () => new AppendWorkload(), HistoryCheckResult.ByChecker),
        new("cross-bank", "transfers across ranges, and snapshots that must have the exact total",
            () => new CrossBankWorkload(), BankHistory.Judge),
        BasicWorkloads.CrossAppend,
        new("hot-keys", "concurrent transactions of each client that increment the same two keys",
            () => new HotKeyWorkload(), HotKeyHistory.Judge),
        new("write-skew", "transactions that read flags in all ranges and change one of them",
            () => new WriteSkewWorkload(), RosterHistory.Judge),
        new("phantom", "transactions that scan all ranges and insert or delete one key",
            () => new PhantomWorkload(), RosterHistory.Judge),
        new("serializability", "generated transactions with every kind of read and write, while indexes are replaced",
            () => new SerializabilityWorkload(), SerializabilityWorkload.Judge)
        {
            CallsWaitForOthers = true,
        },
        new("bank-restore", "cross-bank with exports and restores of full and continuous backups, which are audited",
            () => new RestoreWorkload(new BankExportWorkload(),
                (reader, prefix) => Bank.ScanAsync(reader, [KvRange.Prefix(prefix)])), BankHistory.Judge),
        new("bank-standby", "cross-bank with a standby, which is promoted by force and audited",
            () => new StandbyWorkload(StandbyWorkload.Takeover.Forced), BankHistory.Judge),
        new("bank-switchover", "cross-bank with a standby, which takes over by a switchover and is audited",
            () => new StandbyWorkload(StandbyWorkload.Takeover.Planned), BankHistory.Judge),
        new("bank-sites", "cross-bank and an application with indexes, a queue and an etcd lock, which move to a "
            + "second site and back twice", () => new RoundTripWorkload(), BankHistory.Judge)
        {
            NeedsTls = true, SupportsTls = false,
        },
        new("updates", "bounded increments of a stock, each with a numbered put in a ledger",
            () => new UpdatesWorkload(), UpdatesHistory.Judge),
        new("updates-restore", "updates with full and continuous backups, which are restored and audited",
            () => new RestoreWorkload(new UpdatesWorkload(), UpdatesWorkload.ReadStateAsync), UpdatesHistory.Judge),
        new("indexes", "writes, races and queries on secondary indexes",
            () => new IndexWorkload(), IndexHistory.Judge),
        BasicWorkloads.Seats,
        new("stream", "an event stream with an outbox, whose consumers must handle each event once",
            () => new StreamWorkload(), ExactlyOnceHistory.Judge),
        new("scheduler", "one-off and cron jobs whose workers fail or pause, and must complete each occurrence once",
            () => new SchedulerWorkload(), ExactlyOnceHistory.Judge)
        {
            CallsWaitForOthers = true,
        },
        new("set", "keys that are only added, and scans that must see them", () => new SetWorkload(), SetHistory.Judge),
        new("compression", "register, while large values fill log files that the nodes must compress",
            () => new CompressionWorkload(), HistoryCheckResult.ByChecker),
        new("watch", "puts, deletes, and resumed watches that must report all of them",
            () => new WatchWorkload(), WatchHistory.Judge),
        new("etcd", "gets, puts, compare-and-swaps and resumed watches through the etcd API, at any node",
            () => new EtcdWorkload(), EtcdHistory.Judge)
        {
            SupportsTls = false, PicksNodes = true,
        },
        new("http", "increments through the HTTP API, which are retried and repeated with idempotency keys",
            () => new HttpWorkload(), CounterHistory.Judge)
        {
            SupportsTls = false, PicksNodes = true,
        },
        new("progress", "calls and watches through every API and node, which must not hang",
            () => new ProgressWorkload(), ProgressHistory.Judge)
        {
            SupportsTls = false,
        },
        BasicWorkloads.Lease,
        BasicWorkloads.Lock,
        new("election",
            "leader elections, proclamations and queries of the current leader", () => new ElectionWorkload(),
            ElectionHistory.Judge)
        {
            CallsWaitForOthers = true,
        },
    ];

    /// <summary>Workloads that deliberately omit a safety feature of the product, and are expected to fail.</summary>
    public static IReadOnlyList<WorkloadKind> Demonstrations { get; } =
    [
        new("lock-without-fencing", "the same critical sections without fences, which lose updates",
            () => new LockWorkload(Fencing.Off), LockHistory.Judge)
        {
            CallsWaitForOthers = true,
        },
    ];

    /// <summary>A workload that <c>tools/soak</c> omits, because a script must first install its programs.</summary>
    public static WorkloadKind Sdks { get; } =
        new("sdks", "batched calls of the TypeScript and asyncio SDKs, started by tests/scripts/sdk-faults.sh",
            () => new SdkWorkload(), SdkWorkload.Judge)
        {
            SupportsTls = false,
        };

    /// <summary>All workloads that the command line accepts.</summary>
    public static IEnumerable<WorkloadKind> Selectable => [.. All, Sdks, .. Demonstrations];

    /// <summary>Returns a workload, or the combination of several whose names are joined by '+'.</summary>
    /// <exception cref="UsageException">There is no such workload.</exception>
    public static WorkloadKind Find(string name) =>
        name.Contains('+', StringComparison.Ordinal) ? name.Split('+').Select(Find).Aggregate(Combine)
        : Selectable.FirstOrDefault(w => w.Name == name)
            ?? throw new UsageException(
                $"--workload {name}: there is no such workload; expected one of "
                + $"{string.Join(", ", Selectable.Select(w => w.Name))}");

    public static WorkloadKind Combine(WorkloadKind first, WorkloadKind second) =>
        first.Name.Split('+').Contains(second.Name)
            ? throw new UsageException($"--workload: {second.Name} is named twice")
            : first with
            {
                Name = $"{first.Name}+{second.Name}",
                Begin = () => new CombinedWorkload(first.Begin(), second.Begin(), second.Name),
                Judge = (file, cancellationToken) => CombinedWorkload.Judge(file, first, second, cancellationToken),
                CallsWaitForOthers = first.CallsWaitForOthers || second.CallsWaitForOthers,
                SupportsTls = first.SupportsTls && second.SupportsTls, PicksNodes = false,
                NeedsTls = first.NeedsTls || second.NeedsTls,
            };
}
