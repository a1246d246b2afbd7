using KvStore.Bench.Suite.Clients;
using KvStore.Bench.Suite.Cliffs;
using KvStore.Bench.Suite.Comparisons;
using KvStore.Bench.Suite.EtcdApi;
using KvStore.Bench.Suite.Indexes;
using KvStore.Bench.Suite.Large;
using KvStore.Bench.Suite.Overload;
using KvStore.Bench.Suite.RealData;
using KvStore.Bench.Suite.Scale;
using KvStore.Bench.Suite.Sharding;
using KvStore.Bench.Suite.Tenants;
using KvStore.Bench.Suite.Ycsb;
using static KvStore.Bench.Suite.Clients.ClientLanguage;
using static KvStore.Bench.Suite.Comparisons.ComparedCall;
using static KvStore.Bench.Suite.Comparisons.ComparedStores;

namespace KvStore.Bench.Suite;

/// <summary>
/// The table of benchmarks. The command line selects the first one whose flags it contains. Rows of reads precede
/// rows of writes on the same setup, because writes leave background work and make etcd's reads slower.
/// </summary>
internal static class Benchmarks
{
    public static readonly Benchmark[] All =
    [
        new("--requests", "the servers' CPU time per request, against the baseline", Rounds(11, 5), Seconds(2, 1))
        {
            Heading = Describe,
            Groups =
            [
                On(w => new ComparedStores(w),
                    Request("followerget", HttpGet, Follower), Request("leaderget", HttpGet, Leader),
                    Request("followerput", HttpPut, Follower), Request("leaderput", HttpPut, Leader),
                    Request("unary", UnaryPut, Leader), Request("sdkget", SdkGet, Leader),
                    Request("sdkput", SdkPut, Leader)),
            ],
        },
        new("--compare", "sustained rates beside PostgreSQL, Valkey and etcd", Rounds(1), Seconds(60, 1),
            new("sdk-seconds", 300, 6, "sdkputs", "the duration"))
        {
            Heading = o => $"{Describe(o)}\n\n{CompareBench.Guarantees}\n",
            Groups =
            [
                On(w => new CompareBench(w),
                    new("gets", b => b.MeasureGetsAsync()), new("puts", b => b.MeasurePutsAsync())),
                On(w => new ClientBench(w), new Row<ClientBench>("clients", b => b.MeasureBesidePeersAsync())),
                Alone(new Row<Workspace>("sdkputs", w => new SustainedPutBench(w).MeasureAsync(slowestMin: 0.8))),
                On(w => new ComparedStores(w), new Row<ComparedStores>("jobs", s => new JobBench(s).MeasureAsync())),
            ],
        },
        new("--sdks", "the TypeScript and asyncio SDKs against the baseline's, with targets for 0.8.0",
            Rounds(5, 3), Seconds(1))
        {
            Heading = ClientBench.Describe,
            Groups =
            [
                On(w => new ClientBench(w),
                    new("tslone", (b, old) => b.CompareLoneGetsAsync(TypeScript, old, cpuMax: 0.7)),
                    new("pylone", (b, old) => b.CompareLoneGetsAsync(Asyncio, old, cpuMax: 0.7)),
                    new("tsgets", (b, old) => b.CompareConcurrentCallsAsync(TypeScript, old, "get", 4, p99Max: 1)),
                    new("pygets", (b, old) => b.CompareConcurrentCallsAsync(Asyncio, old, "get", 2.5)),
                    new("tsputs", (b, old) => b.CompareConcurrentCallsAsync(TypeScript, old, "put", 3, p99Max: 1)),
                    new("pyputs", (b, old) => b.CompareConcurrentCallsAsync(Asyncio, old, "put", 2.5))),
            ],
        },
        new("--cliffs", "hot keys, queues, many ranges and standbys", Rounds(3, 1), Seconds(2, 1),
            new("groups", 16, null, "ranges", "the groups of both clusters"),
            new("ranges", 1024, null, "ranges", "the ranges of the large cluster"),
            new("gigabytes", 5, 0.25, "standby", "the data on each node"),
            new("load-seconds", 60, 20, "standby", "the duration of the puts"))
        {
            Callers = "128", Peer = o => o.Etcd, Heading = o => $"Three nodes, of which {(int)o.Leaders} lead groups.",
            Groups =
            [
                Alone(HotKeys("counters", HotKeyScenario.Counters),
                    HotKeys("stream", HotKeyScenario.Stream),
                    HotKeys("queue", HotKeyScenario.Workers("queue", 10, HotKeyLoad.QueuedJobsAsync)),
                    HotKeys("scheduler", HotKeyScenario.Workers("scheduler", 10, HotKeyLoad.ScheduledJobsAsync)),
                    HotKeys("limiter", HotKeyScenario.Update("on one rate limiter", 8, HotKeyLoad.LimiterPermits)),
                    HotKeys("enqueue", HotKeyScenario.Update("add jobs to one queue", 8, HotKeyLoad.NewJobs)),
                    HotKeys("stock", HotKeyScenario.Update("sell from one stock", 8, HotKeyLoad.SalesAsync)),
                    HotKeys("patch", HotKeyScenario.Update("patch their own fields of one 1 KB document", 6,
                        HotKeyLoad.PatchesAsync)),
                    HotKeys("semaphore", new HotKeyScenario("callers on one semaphore with 32 permits", 32, 8,
                        HotKeyLoad.SemaphoreSlots)),
                    new("ranges", w => ManyGroupsBench.CompareRangesAsync(w, w.Sizes, ratioMin: 0.8)),
                    new("standby", w => new StandbyBench(w, w.Sizes).RunAsync())),
            ],
        },
        new("--overload", "3 and 10 times the capacity through each API, beside a modest client",
            Rounds(3, 1), Seconds(3), new("load-seconds", 60, 10, Meaning: "the duration of the overload"),
            new("keys", 100_000, 10_000),
            new("seed", 0, Meaning: "draws the calls and the number of clients; 0 is puts of 100 bytes"))
        {
            Heading = OverloadBench.Describe,
            Groups =
            [
                Overload("sdk", OverloadApi.Sdk), Overload("grpc", OverloadApi.Grpc),
                Overload("http", OverloadApi.Http), Overload("batch", OverloadApi.Batch),
                Overload("etcd", OverloadApi.Etcd),
            ],
        },
        new("--large", "memory, restarts and replica copies with large data", Rounds(3, 1), Seconds(2),
            new("fitting-keys", 20_000_000, null, "memory reclaim", "the final number of keys"),
            new("keys", 100_000_000, 25_000_000, "keys", "the number of keys"),
            new("memory-mebibytes", 4096, 1024, "keys", "the node's memory limit"),
            new("gigabytes", 1, 0.1, "restart repair", "the size of the values"),
            new("copied-keys", 3_000_000, 100_000, "rebuild", "the keys of the replica"))
        {
            Callers = "128", Accepts = ["--key-order"], Heading = o => $"{o.KeyOrder} order of new keys.",
            Groups =
            [
                Alone(new("memory", w => new LargeBench(w, w.Sizes).MeasureMemoryAsync(bytesPerKeyMax: 48)),
                    new("keys", w => new LargeBench(w, w.Sizes).MeasureManyKeysAsync()),
                    new("restart", (w, baseline) =>
                        new LargeBench(w, w.Sizes).MeasureRestartAsync(baseline, mebibytesMax: 500, ratioMax: 1.15)),
                    new("reclaim", w => new ReclaimBench(w, w.Sizes.FittingKeys).MeasureAsync()),
                    new("rebuild", (w, baseline) => RebuildBench.MeasureAsync(w, baseline, ratioMax: 1.15)),
                    new("repair", w => RepairBench.MeasureAsync(w, percentMax: 1))),
            ],
        },
        new("--real-data", "reads, disk space and backups on realistic data", Rounds(3), Seconds(2),
            new("fraction", 1, 0.25, "", "the part of the full data and memory sizes"))
        {
            Callers = "128", Peer = o => o.Etcd, Heading = _ => "Keys in random order.",
            Groups =
            [
                On(w => new RealDataBench(w, w.Sizes),
                    new("scan", b => b.MeasureScanAsync()),
                    new("json", b => b.MeasureJsonSpaceAsync(insertedMax: 0.45, overwrittenMax: 1)),
                    new("backup", b => b.MeasureBackupAsync()),
                    new("random", b => b.MeasureRandomSpaceAsync(insertedMax: 1.6, overwrittenMax: 2.5))),
                Alone(new("restore",
                        (w, baseline) => new RestoreBench(w, gigabytes: 0.3 * w.Sizes.Fraction).MeasureAsync(baseline)),
                    new("lists", w => new RealDataBench(w, w.Sizes).MeasureListsAsync()),
                    new("api", w => new RealDataBench(w, w.Sizes).MeasureEtcdApiAsync(ratioMin: 2.5)),
                    new("ycsb", w => new RealDataBench(w, w.Sizes).MeasureYcsbAsync(ratioMin: 5)),
                    new("cache", w => new RealDataBench(w, w.Sizes).MeasureCacheAsync())),
            ],
        },
        new("--indexes", "secondary indexes, beside PostgreSQL with jsonb", Rounds(3, 1), Seconds(2))
        {
            Peer = o => o.Postgres,
            Heading = o => $"Three nodes, or a primary with a synchronous standby; {o.Callers[0]} callers; 1 KB "
                + "documents with a unique and an ordinary index.",
            Groups =
            [
                On(w => new IndexBench(w),
                    new("commands", b => b.CountCommandsAsync()),
                    new("lookups", b => b.MeasureLookupsAsync(ratioMax: 3)),
                    new("pages", b => b.MeasurePagesAsync()),
                    new("inserts", b => b.MeasureInsertsAsync(ratioMax: 1.5))),
            ],
        },
        new("--tenant", "the import, patch and deletion of a tenant with indexed records",
            new("rounds", 5, 3, "rate remote"), new("seconds", 2, null, "neighbour", "the warm-up"),
            new("rate-keys", 100_000, 20_000, "rate remote", "the records of each import and patch"),
            new("keys", 1_000_000, 50_000, "neighbour", "the records of the large tenant"))
        {
            Heading = _ => "Three nodes; records of 150 bytes with four per-tenant indexes.",
            Groups =
            [
                On(w => new TenantBench(w),
                    new("rate", b => b.CompareRatesAsync(TenantBench.NearProgress, ratioMin: 0.5)),
                    new("remote", b => b.CompareRatesAsync(TenantBench.RemoteProgress, ratioMin: null)),
                    new("neighbour", b => b.MeasureNeighbourAsync(millisecondsMax: 500))),
            ],
        },
        new("--sharding", "the cost of sharding",
            Rounds(3, 1), Seconds(2, 1), new("quiet-seconds", 90, 75, "balanced", "the duration of the gets"))
        {
            Heading = o => $"Three nodes, spread leaders, {o.Callers[0]} HTTP callers on all nodes.",
            Groups =
            [
                On(w => new ShardingBench(w, w.Sizes),
                    new("balanced", b => b.MeasureAfterGetsAsync(ratioMax: 1.1)),
                    new("groups", b => b.CompareGroupsAsync()),
                    new("guards", (b, baseline) => b.CompareWithAsync(baseline, cpuMax: 1.03, rateMin: 0.9)),
                    new("rounds", b => b.CountRoundsAsync(max: 2)),
                    new("waiters", b => b.MeasureBesideWaitersAsync(ratioMax: 1.5, syncsMax: 0.15))),
            ],
        },
        new("--capacity", "the calculated capacity of 12 nodes, and the routing of the HTTP SDKs",
            Rounds(3, 1), Seconds(2, 1), new("nodes", 12, 6, Meaning: "the nodes of the large cluster"))
        {
            Callers = "256", Heading = NodeScalingBench.Describe,
            Groups =
            [
                On(w => new NodeScalingBench(w),
                    new("python", b => b.CountForwardedCallsAsync(SdkDriver.Python, percentMax: 5)),
                    new("typescript", b => b.CountForwardedCallsAsync(SdkDriver.TypeScript, percentMax: 5)),
                    new("tenants", b => b.MeasureTenantsAsync(commitsMax: 0.02, overGlobalMin: 2.5, overOneMin: 1.7)),
                    new("gets", b => b.MeasureGetsAsync()), new("puts", b => b.MeasurePutsAsync()),
                    new("inserts", b => b.MeasureInsertsAsync()), new("transfers", b => b.MeasureTransfersAsync())),
            ],
        },
        new("--encryption", "a node that encrypts its files, against one that does not",
            Rounds(5), Seconds(3), new("keys", 1_000_000))
        {
            Heading = o => $"Encryption at rest on one node with {o.Sizes.Keys:N0} values of 100 bytes.",
            Groups =
            [
                On(w => new EncryptionBench(w, ratioMax: 1.1),
                    new("space", b => b.MeasureSpaceAsync()), new("gets", b => b.MeasureGetsAsync()),
                    new("restart", b => b.MeasureRestartAsync()), new("puts", b => b.MeasurePutsAsync())),
            ],
        },
        new("--api etcd", "the etcd API against etcd under Kubernetes' load", Rounds(3), Seconds(2))
        {
            Callers = "64 256", RunAsync = (w, output) => new EtcdApiComparison(w).RunAsync(output),
        },
        new("--workload", "YCSB workloads beside etcd, with spread leaders and TLS", Rounds(3), Seconds(2))
        {
            Leaders = LeaderPlacement.Spread, Accepts = ["--rate"],
            RunAsync = (w, output) => new YcsbComparison(w, w.Options.Ycsb).RunAsync(output),
        },
        new("--production", "spread leaders, maintenance and many connecting clients",
            Rounds(3), Seconds(2), MaintainedData)
        {
            Callers = "128", Leaders = LeaderPlacement.Spread, Accepts = ["--against"],
            RunAsync = BenchSuite.RunProductionAsync,
        },
        new("--secure", "a cluster with TLS and users, against a plain one", Rounds(3), Seconds(3))
        {
            Callers = "64 256", RunAsync = (w, output) => Synchronously(() => new TlsComparison(w).Run(output)),
        },
        new("--transactions", "transactions across ranges", Rounds(3), Seconds(2))
        {
            Callers = "128", Accepts = ["--against"],
            RunAsync = (w, output) => Synchronously(() => new TransactionBench(w).Run(output)),
        },
        new("--floors", "the performance floors, against etcd 3.4", Rounds(5), Seconds(3))
        {
            Callers = "1 64 256", HasLongWarmUp = true, Accepts = ["--peer"],
            RunAsync = (w, output) => Synchronously(() => new EtcdComparison(w).Run(output).Check(output)),
        },
        // BenchSuite ends every benchmark without rows with this comparison, if --against is given.
        new("--against", "the CPU time per operation, which may be 1.05 times the baseline's", Rounds(11), Seconds(2))
        {
            Callers = "128", RunAsync = (_, _) => Task.CompletedTask,
        },
        new("", "--floors, --transactions, --production and --workload all", Rounds(5), Seconds(3), MaintainedData)
        {
            Callers = "1 64 256", HasLongWarmUp = true, Accepts = ["--peer"], RunAsync = BenchSuite.RunDefaultAsync,
        },
    ];

    private static Size MaintainedData =>
        new("mebibytes", 128, Meaning: "the data that is scrubbed, copied, moved, restored and deleted");

    private static Size Rounds(int full, int? quick = null) => new("rounds", full, quick);

    private static Size Seconds(int full, int? quick = null) => new("seconds", full, quick);

    private static RowGroup On<T>(Func<Workspace, T> setup, params Row<T>[] rows) where T : class => new(setup, rows);

    /// <summary>Groups rows that start their own clusters.</summary>
    private static RowGroup Alone(params Row<Workspace>[] rows) => On(w => w, rows);

    private static Row<ComparedStores> Request(string name, ComparedCall call, int node) =>
        new(name, (stores, baseline) => call.CompareReleasesAsync(stores, node, baseline));

    private static Row<Workspace> HotKeys(string name, params HotKeyScenario[] scenarios) =>
        new(name, w => new HotKeyBench(w).RunAsync(scenarios, w.Options.WithEtcd));

    private static RowGroup Overload(string name, OverloadApi api) => Alone(
        new($"{name}3", w => new OverloadBench(w, api, factor: 3).MeasureAsync()),
        new($"{name}10", w => new OverloadBench(w, api, factor: 10).MeasureAsync()));

    private static Task Synchronously(Action run)
    {
        run();
        return Task.CompletedTask;
    }
}
