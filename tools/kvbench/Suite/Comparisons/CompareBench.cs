using static KvStore.Bench.Suite.Comparisons.ComparedStores;

namespace KvStore.Bench.Suite.Comparisons;

/// <summary>
/// Compares unbatched requests to KvStore with the same requests to other databases and to earlier releases. It also
/// measures the cost of sending requests through a follower.
/// </summary>
internal sealed class CompareBench(Workspace workspace) : IAsyncDisposable
{
    public const string Guarantees = """
        * KvStore (HTTP API) and etcd (gRPC): a put is synced on two of three nodes, and gets are linearizable. Calls go
          to all nodes. Failover is automatic and loses no acknowledged write.
        * PostgreSQL with quorum commit: a put is synced on the primary and one of two standbys. Calls go to the
          primary, because a standby's reads can be stale. Failover needs a tool that promotes the newest standby.
        * Valkey with appendfsync always and WAITAOF 1 1: a put is synced on the primary and one of two replicas. Calls
          go to the primary, and a get can see a write before a replica has it. There is no consensus, so a failover can
          lose acknowledged writes.
        """;

    private static readonly Version EtcdMin = new(3, 6);

    private readonly SuiteOptions _options = workspace.Options;
    private readonly int _callers = workspace.Options.Callers.Max();
    private readonly string? _etcd = CurrentEtcd(workspace.Options),
        _postgres = workspace.Options.Postgres.Version,
        _valkey = workspace.Options.Valkey.Version;

    public ComparedStores Stores { get; } = new(workspace);

    public JobBench Jobs => new(workspace, Stores);

    public static string Describe(SuiteOptions options) =>
        $"Three servers; {options.Callers.Max()} callers with their own connections unless stated; {options.Keys:N0} "
        + "keys of 16 B with values of 100 B, or objects of 2 KiB for etcd updates. CPU time includes the background "
        + "work that follows a load.";

    public ValueTask DisposeAsync() => Stores.DisposeAsync();

    private static string? CurrentEtcd(SuiteOptions options)
    {
        var found = options.Etcd.Version;
        if (found is null || Version.Parse(found.Split(' ', '-')[1]) >= EtcdMin) return found;
        Console.Error.WriteLine($"{found} is outdated and is skipped. Download etcd {EtcdMin} or later from its "
            + "project's releases, and name the program with --etcd.");
        return null;
    }

    public async Task<List<TargetResult>> AgainstValkeyAsync()
    {
        return [await CompareAsync("put", Stores.Puts), await CompareAsync("get", Stores.Gets)];

        async Task<TargetResult> CompareAsync(string call, Func<ComparedStore, MeasuredLoad> load)
        {
            var target = RatioTarget.Cpu($"an HTTP {call} to the leader, against {_valkey ?? "Valkey"}");
            return _valkey is null ? target.Without("Valkey") : await target.MeasureAsync(workspace, _callers,
                load(await Stores.HttpAsync(Leader)), load(await Stores.ValkeyAsync()));
        }
    }

    public async Task<TargetResult> ForwardAsync(ComparedCall call, Func<string, double?, RatioTarget> figure,
        double? ratioMax = null, int? callers = null) =>
        await figure($"{call.Name} through a follower, against the leader", ratioMax).MeasureAsync(workspace,
            callers ?? _callers, await call.LoadAsync(Stores, Follower, null),
            await call.LoadAsync(Stores, Leader, null));

    /// <summary>
    /// Measures the same load on KvStore, etcd, PostgreSQL and Valkey. If another database fails to start, the failure
    /// is reported and the remaining systems are still measured.
    /// </summary>
    public async Task<List<TargetResult>> MeasurePeersAsync(string calls, Func<ComparedStore, MeasuredLoad> loadOn)
    {
        List<TargetResult> results = [];
        List<(string Name, ComparedStore Store)> systems =
        [
            ("KvStore", await Stores.HttpAsync(node: null)),
            ("KvStore, .NET SDK with one shared client", await Stores.SdkAsync(clients: 1)),
        ];
        (string? Name, Func<Task<ComparedStore>> Start)[] peers =
            [(_etcd, Stores.EtcdAsync), (_postgres, Stores.PostgresAsync), (_valkey, Stores.ValkeyAsync)];
        foreach (var (name, start) in peers.Where(peer => peer.Name is not null))
        {
            try
            {
                systems.Add((name!, await start()));
            }
            catch (Exception e) when (!workspace.Interrupted.IsCancellationRequested)
            {
                results.Add(TargetResult.Failed($"{calls}: {name}", e));
            }
        }
        foreach (var callers in _options.Callers)
        {
            var loads = systems.ConvertAll(system => loadOn(system.Store));
            await MeasuredLoad.MeasureInTurnAsync(workspace, callers, loads);
            results.AddRange(systems.Zip(loads, (system, load) => new TargetResult(
                $"{calls}, {(callers == 1 ? "one caller" : $"{callers} callers")}: {system.Name}",
                $"{load.Throughput}, p99 {load.Median(round => round.P99):N2} ms", null, "none", null)));
        }
        return results;
    }

    /// <summary>
    /// Measures the update rate of the etcd API while a watch receives every update, as in Kubernetes.
    /// </summary>
    public async Task<TargetResult> MeasureUpdateRateAsync()
    {
        var target = RatioTarget.Rate($"etcd API updates on all nodes, against {_etcd ?? "etcd"}");
        if (_etcd is null) return target.Without($"etcd {EtcdMin}");
        var (ours, theirs) = ((await Stores.HttpAsync(node: null)).Servers, (await Stores.EtcdAsync()).Servers);
        var (ourObjects, theirObjects) = (await Stores.ObjectsAsync(ours), await Stores.ObjectsAsync(theirs));
        await using var ourWatch = await ourObjects.WatchAsync();
        await using var theirWatch = await theirObjects.WatchAsync();
        var result = await target.MeasureAsync(workspace, _callers, await Stores.UpdatesAsync(ours, node: null),
            await Stores.UpdatesAsync(theirs, node: null));
        await ourWatch.AwaitRevisionAsync(ourObjects.NewestRevision);
        await theirWatch.AwaitRevisionAsync(theirObjects.NewestRevision);
        return result;
    }

    public async Task<TargetResult> MeasureSinglePutAsync(Checkout? baseline)
    {
        var target = RatioTarget.P50($"an HTTP put to the leader, against {Checkout.NameOf(baseline)}");
        return baseline is null ? target.Without("--against") : await target.MeasureAsync(workspace, callers: 1,
            Stores.Puts(await Stores.HttpAsync(Leader)), Stores.Puts(await Stores.HttpAsync(Leader, baseline)));
    }
}
