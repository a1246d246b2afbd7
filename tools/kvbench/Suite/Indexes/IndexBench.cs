using KvStore.Bench.Suite.HttpApi;
using KvStore.Client;

namespace KvStore.Bench.Suite.Indexes;

/// <summary>
/// Measures the cost of indexes against the targets, and compares the throughput of indexed operations with PostgreSQL.
/// </summary>
internal sealed class IndexBench(Workspace workspace) : IAsyncDisposable
{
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

    private readonly Resources _opened = new();
    private Task<(KvUserTable Ours, PostgresUserTable? Theirs)>? _tables;

    private LocalCluster Cluster =>
        field ??= _opened.Add(LocalCluster.Start(workspace, workspace.Checkout, _options.BasePort));

    public ValueTask DisposeAsync() => _opened.DisposeAsync();

    /// <summary>
    /// Counts the log entries per indexed insert. It uses one caller, because concurrent callers would share log
    /// entries.
    /// </summary>
    public async Task<List<TargetResult>> CountCommandsAsync()
    {
        var cluster = Cluster;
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

    public async Task<List<TargetResult>> MeasureLookupsAsync(double ratioMax)
    {
        using var http = new HttpStore();
        var node = Cluster.Endpoints[0];
        var lookup = new MeasuredLoad(Cluster,
            _ => http.LookUpAsync(node, UserRecord.Prefix, KvUserTable.EmailIndex, StoredUser().Email));
        var get = new MeasuredLoad(Cluster, _ => http.GetAsync(node, UserRecord.Prefix + StoredUser().Id));
        var (rate, _) = await MeasureAsync("lookups", table => table.LookUpAsync(StoredUser()), lookup, get);
        return [rate, RatioTarget.Cpu("a lookup through HTTP, against a get", ratioMax).Of(lookup, get)];
    }

    public async Task<TargetResult> MeasurePagesAsync() => (await MeasureAsync(
        $"pages of {UserRecord.PageSize} records", table => table.ReadPageAsync(StoredUser()))).Rate;

    public async Task<List<TargetResult>> MeasureInsertsAsync(double ratioMax)
    {
        var (ours, _) = await (_tables ??= CreateTablesAsync());
        var byHand = new MeasuredLoad(Cluster, _ => ours.InsertByHandAsync(NewUser()));
        var (rate, inserts) = await MeasureAsync("inserts", table => table.InsertAsync(NewUser()), byHand);
        return [rate, RatioTarget.Cpu("an insert, against a transaction of three puts", ratioMax).Of(inserts, byHand)];
    }

    /// <summary>Measures a call on both databases, in turn with further loads.</summary>
    private async Task<(TargetResult Rate, MeasuredLoad Ours)> MeasureAsync(string name,
        Func<IUserTable, ValueTask> call, params MeasuredLoad[] further)
    {
        var (ours, theirs) = await (_tables ??= CreateTablesAsync());
        List<MeasuredLoad> loads = [new(ours.Servers, _ => call(ours)), .. further];
        if (theirs is not null) loads.Add(new(theirs.Servers, _ => call(theirs)));
        await MeasuredLoad.MeasureInTurnAsync(workspace, _options.Callers[0], loads);
        var peer = theirs is null ? null : $"{loads[^1].Throughput}";
        return (new(name, $"{loads[0].Throughput}", peer, "none", null), loads[0]);
    }

    private async Task<(KvUserTable, PostgresUserTable?)> CreateTablesAsync()
    {
        var ours = new KvUserTable(Cluster, _opened.Add(await Cluster.ConnectAsync()).Keyspace("default"));
        await ours.CreateAsync();
        await FillAsync(ours);
        if (_options.Postgres.Version is null) return (ours, null);
        var theirs = new PostgresUserTable(_opened.Add(PostgresCluster.Start(workspace, standbys: 1)));
        await theirs.CreateAsync();
        await FillAsync(theirs);
        await theirs.AnalyzeAsync();
        return (ours, theirs);
    }

    private Task FillAsync(IUserTable table) => Parallel.ForAsync(0, _records,
        new ParallelOptions { MaxDegreeOfParallelism = _options.Callers[0], CancellationToken = workspace.Interrupted },
        (number, _) => table.InsertAsync(new UserRecord(number)));

    private UserRecord NewUser() => new(_records + Interlocked.Increment(ref _inserted));

    private UserRecord StoredUser() => new(Random.Shared.Next(_records));
}
