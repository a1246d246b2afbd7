using KvStore.Bench.Suite.HttpApi;
using KvStore.Client;

namespace KvStore.Bench.Suite.Indexes;

/// <summary>Measures the cost of indexes against its targets, and their rates beside PostgreSQL.</summary>
internal sealed class IndexBench(Workspace workspace, IndexOptions indexes)
{
    private const double InsertRatioMax = 1.5, LookupRatioMax = 3, PutRatioMax = 1.03;
    private const int CountedInserts = 200;

    /// <summary>The share of log entries that may come from background work, such as compaction.</summary>
    private const double OtherEntriesMax = 0.1;

    private readonly SuiteOptions _options = workspace.Options;

    /// <summary>The records that are written before any measurement. Every city has at least one full page.</summary>
    private readonly int _records = Math.Max(workspace.Options.Keys, UserRecord.Cities * UserRecord.PageSize);

    /// <summary>Numbers the records that the measurements insert.</summary>
    private long _inserted;

    /// <summary>The clusters, which the first row that needs them starts, and which the later rows share.</summary>
    private LocalCluster? _cluster;
    private PostgresCluster? _postgres;
    private bool _isFilled;

    /// <exception cref="BenchException">A row failed or missed its target.</exception>
    public async Task RunAsync(TextWriter output)
    {
        var version = PostgresCluster.WantedVersion(_options);
        var heading = $"Indexes: three nodes, {Environment.ProcessorCount} cores, "
            + (version is null ? "no PostgreSQL" : $"{version} with a synchronous standby")
            + $"; {_options.Callers[0]} callers, 1 KB documents with a unique and an ordinary index; medians of "
            + $"{indexes.Rounds} rounds of {indexes.Seconds} s.";
        var table = new TargetTable(heading, []) { HasEtcdColumn = true, PeerName = "PostgreSQL" };
        try
        {
            await table.MeasureAsync(indexes.Rows, row => row switch
            {
                IndexRow.Commands => CountCommandsAsync(),
                IndexRow.Puts => Task.FromResult(ComparePuts()),
                _ => MeasureAsync(row, withPostgres: version is not null),
            }, output, workspace.Interrupted);
        }
        finally
        {
            StopClusters();
        }
    }

    private LocalCluster StartCluster() =>
        _cluster ??= LocalCluster.Start(workspace, workspace.Checkout, _options.BasePort);

    private void StopClusters()
    {
        using var cluster = _cluster;
        using var postgres = _postgres;
        (_cluster, _postgres) = (null, null);
    }

    private List<TargetResult> ComparePuts()
    {
        StopClusters();
        return CheckoutComparison.AgainstTarget(workspace, indexes.Pairs, PutRatioMax, ["put"], IndexOtherKeys);
    }

    /// <summary>Gives each range an index on a prefix that contains none of the measured keys.</summary>
    private static void IndexOtherKeys(LocalCluster cluster)
    {
        foreach (var letter in "bjpv")
            cluster.Kvctl("index", "create", $"{letter}-users/", "email", "--field", "/email", "--unique").Run();
    }

    /// <summary>Uses one caller, because a log entry would otherwise hold the commands of many.</summary>
    private async Task<List<TargetResult>> CountCommandsAsync()
    {
        var cluster = StartCluster();
        await using var client = await cluster.ConnectAsync();
        await client.Keyspaces.CreateAsync("by-prefix", new() { Sharding = KvSharding.ByPrefix });
        await client.Keyspaces.CreateAsync("anywhere", new() { Sharding = KvSharding.Anywhere });
        List<TargetResult> results = [];
        foreach (var keyspace in (string[])["default", "by-prefix", "anywhere"])
        {
            var table = new KvUserTable(cluster, client.Keyspace(keyspace));
            await table.CreateAsync();
            await table.InsertAsync(NewUser());
            var before = await CountEntriesAsync();
            for (var i = 0; i < CountedInserts; i++) await table.InsertAsync(NewUser());
            var commands = (await CountEntriesAsync() - before) / CountedInserts;
            results.Add(new($"log commands per insert in the keyspace `{keyspace}`", $"{commands:N2}", null, "1",
                commands <= 1 + OtherEntriesMax));
        }
        return results;

        async Task<double> CountEntriesAsync() =>
            (await Task.WhenAll(cluster.Endpoints.Select(endpoint => client.Cluster.StatusAsync(endpoint))))
            .SelectMany(node => node.Replicas).GroupBy(replica => replica.Group)
            .Sum(group => (double)group.Max(replica => replica.CommitIndex));
    }

    private async Task<List<TargetResult>> MeasureAsync(IndexRow row, bool withPostgres)
    {
        var cluster = StartCluster();
        if (withPostgres) _postgres ??= PostgresCluster.Start(workspace, standbys: 1);
        await using var client = await cluster.ConnectAsync();
        using var http = new HttpStore();
        using var theirs = _postgres is null ? null : new PostgresUserTable(_postgres);
        var ours = new KvUserTable(cluster, client.Keyspace("default"));
        if (!_isFilled) await FillAsync(ours, theirs);

        List<Load> loads = [LoadOn(ours)];
        if (row == IndexRow.Inserts) loads.Add(new(cluster, () => ours.InsertByHandAsync(NewUser())));
        if (row == IndexRow.Lookups)
        {
            var node = cluster.Endpoints[0];
            loads.Add(new(cluster,
                () => http.LookUpAsync(node, UserRecord.Prefix, KvUserTable.EmailIndex, StoredUser().Email)));
            loads.Add(new(cluster, () => http.GetAsync(node, UserRecord.Prefix + StoredUser().Id)));
        }
        if (theirs is not null) loads.Add(LoadOn(theirs));
        await MeasureInTurnAsync(loads);

        var rate = new TargetResult(
            row == IndexRow.Pages ? $"pages of {UserRecord.PageSize} records" : row.ToString().ToLowerInvariant(),
            $"{Throughput.Median(loads[0].Rounds)}", theirs is null ? null : $"{Throughput.Median(loads[^1].Rounds)}",
            "none", null);
        return row switch
        {
            IndexRow.Inserts =>
                [rate, CpuRatio("an insert", loads[0], "a transaction of three puts", loads[1], InsertRatioMax)],
            IndexRow.Lookups => [rate, CpuRatio("a lookup through HTTP", loads[1], "a get", loads[2], LookupRatioMax)],
            _ => [rate],
        };

        Load LoadOn(IUserTable table) => new(table.Servers, row switch
        {
            IndexRow.Inserts => () => table.InsertAsync(NewUser()),
            IndexRow.Lookups => () => table.LookUpAsync(StoredUser()),
            _ => () => table.ReadPageAsync(StoredUser()),
        });
    }

    private static TargetResult CpuRatio(string name, Load load, string baselineName, Load baseline, double ratioMax)
    {
        var ratio = BenchTable.Median(
            load.Rounds.Zip(baseline.Rounds, (first, second) => first.ServerMicroseconds / second.ServerMicroseconds));
        return new($"server CPU time of {name}", $"{Throughput.Median(load.Rounds).ServerMicroseconds:N1} µs, "
            + $"{ratio:N2} times that of {baselineName}", null, $"at most {ratioMax} times", ratio <= ratioMax);
    }

    private async Task FillAsync(KvUserTable ours, PostgresUserTable? theirs)
    {
        _isFilled = true;
        await ours.CreateAsync();
        await FillAsync(ours);
        if (theirs is null) return;
        await theirs.CreateAsync();
        await FillAsync(theirs);
        await theirs.AnalyzeAsync();
    }

    private Task FillAsync(IUserTable table) => Parallel.ForAsync(0, _records,
        new ParallelOptions { MaxDegreeOfParallelism = _options.Callers[0], CancellationToken = workspace.Interrupted },
        (number, _) => table.InsertAsync(new UserRecord(number)));

    private async Task MeasureInTurnAsync(List<Load> loads)
    {
        foreach (var load in loads) await RunAsync(load, _options.WarmUpSeconds);
        for (var round = 0; round < indexes.Rounds; round++)
        foreach (var load in loads)
            load.Rounds.Add((await load.Servers.MeasureAsync(() => RunAsync(load, indexes.Seconds))).Throughput);

        async Task<LoadResult> RunAsync(Load load, double seconds) => (await LoadDriver.RunClosedAsync(load.Operation,
            _options.Callers[0], Task.Delay(TimeSpan.FromSeconds(seconds), workspace.Interrupted))).RequireSuccess();
    }

    private UserRecord NewUser() => new(_records + Interlocked.Increment(ref _inserted));

    private UserRecord StoredUser() => new(Random.Shared.Next(_records));

    private sealed record Load(IServers Servers, Func<ValueTask> Operation)
    {
        public List<Throughput> Rounds { get; } = [];
    }
}
