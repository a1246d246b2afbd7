using KvStore.Bench.Suite.HttpApi;
using KvStore.Client;

namespace KvStore.Bench.Suite.Indexes;

/// <summary>
/// Measures the cost of indexes against the targets, and compares the throughput of indexed operations with PostgreSQL.
/// </summary>
internal sealed class IndexBench(Workspace workspace, TargetOptions indexes)
{
    private const double InsertRatioMax = 1.5, LookupRatioMax = 3, PutRatioMax = 1.03;
    private const int CountedInserts = 200;

    /// <summary>
    /// The allowance for log entries from background work, such as compaction, in entries per measured insert.
    /// </summary>
    private const double OtherEntriesMax = 0.1;

    private readonly SuiteOptions _options = workspace.Options;

    /// <summary>
    /// The number of records written before any measurement. It is large enough to give every city a full query page.
    /// </summary>
    private readonly int _records = Math.Max(workspace.Options.Keys, UserRecord.Cities * UserRecord.PageSize);

    /// <summary>Numbers the records that the measurements insert.</summary>
    private long _inserted;

    /// <summary>
    /// The KvStore and PostgreSQL clusters. Each is started on first use and reused for later rows of the table.
    /// </summary>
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
            await table.MeasureAsync(indexes.Rows<IndexRow>(), row => row switch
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

    /// <summary>
    /// Counts the log entries per indexed insert. It uses one caller, because concurrent callers would share log
    /// entries.
    /// </summary>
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
        var theirs = _postgres is null ? null : new PostgresUserTable(_postgres);
        var ours = new KvUserTable(cluster, client.Keyspace("default"));
        if (!_isFilled) await FillAsync(ours, theirs);

        List<MeasuredLoad> loads = [LoadOn(ours)];
        if (row == IndexRow.Inserts) loads.Add(new(cluster, _ => ours.InsertByHandAsync(NewUser())));
        if (row == IndexRow.Lookups)
        {
            var node = cluster.Endpoints[0];
            loads.Add(new(cluster,
                _ => http.LookUpAsync(node, UserRecord.Prefix, KvUserTable.EmailIndex, StoredUser().Email)));
            loads.Add(new(cluster, _ => http.GetAsync(node, UserRecord.Prefix + StoredUser().Id)));
        }
        if (theirs is not null) loads.Add(LoadOn(theirs));
        await MeasuredLoad.MeasureInTurnAsync(workspace, _options.Callers[0], loads);

        var rate = new TargetResult(
            row == IndexRow.Pages ? $"pages of {UserRecord.PageSize} records" : row.ToString().ToLowerInvariant(),
            $"{loads[0].Throughput}", theirs is null ? null : $"{loads[^1].Throughput}", "none", null);
        return row switch
        {
            IndexRow.Inserts =>
                [rate, CpuRatio("an insert", loads[0], "a transaction of three puts", loads[1], InsertRatioMax)],
            IndexRow.Lookups => [rate, CpuRatio("a lookup through HTTP", loads[1], "a get", loads[2], LookupRatioMax)],
            _ => [rate],
        };

        MeasuredLoad LoadOn(IUserTable table) => new(table.Servers, row switch
        {
            IndexRow.Inserts => _ => table.InsertAsync(NewUser()),
            IndexRow.Lookups => _ => table.LookUpAsync(StoredUser()),
            _ => _ => table.ReadPageAsync(StoredUser()),
        });
    }

    private static TargetResult CpuRatio(string name, MeasuredLoad load, string baselineName, MeasuredLoad baseline,
        double ratioMax)
    {
        var ratio = load.RatioTo(baseline, round => round.ServerMicroseconds);
        return new($"server CPU time of {name}", $"{load.Throughput.ServerMicroseconds:N1} µs, "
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

    private UserRecord NewUser() => new(_records + Interlocked.Increment(ref _inserted));

    private UserRecord StoredUser() => new(Random.Shared.Next(_records));
}
