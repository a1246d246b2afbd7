using System.CommandLine;
using System.Text;
using KvStore.Bench.Data;
using KvStore.Bench.Suite;
using KvStore.Bench.Suite.EtcdApi;
using KvStore.Bench.Suite.HttpApi;
using KvStore.Bench.Suite.Indexes;
using KvStore.Bench.Suite.Ycsb;
using KvStore.Client;
using KvStore.Client.Indexes;

namespace KvStore.Bench;

/// <summary>
/// The loads on realistic data that <c>tools/dev/profile</c> runs to record a profile for profile-guided optimization
/// (PGO) of the native build.
/// </summary>
internal static class TrainingLoad
{
    public static readonly ToolCommand Line = ClusterAccess.NewCommand("train", """
        Puts and gets keys, commits across groups and runs jobs through the HTTP API of all nodes. It then loads JSON
        documents, gets and scans them, and gets, lists and updates objects through the etcd API. It measures nothing,
        and serves to record the native compiler's profile on a cluster without TLS.

        kvbench train --endpoints 127.0.0.1:7101,127.0.0.1:7102 [options]
        """);

    private static readonly Option<double>
        GigabytesOption = Line.Number("--gigabytes", 0.15, 0.001, 100, "The size of the documents, all in one range"),
        SecondsOption = Line.Number("--seconds", 5, 0.1, 3600, "The duration of each load");

    private const int Callers = 64, FewCallers = 16, Listers = 4, Objects = 10_000, ScanKeysMax = 1000;
    private const string Users = "users";

    /// <exception cref="BenchException">An operation failed.</exception>
    public static async Task RunAsync(string[] args, TextWriter output)
    {
        var (parsed, documents) = (Line.ParseOrThrow(args), RecordSet.Json(RecordSet.OneRange));
        var (cluster, keys) =
            (new ClusterAccess(parsed), documents.CountOf(parsed.GetValue(GigabytesOption)));
        var time = TimeSpan.FromSeconds(parsed.GetValue(SecondsOption));

        using var http = new HttpStore();
        Report("HTTP puts and gets", await LoadDriver.RunClosedAsync(async caller =>
        {
            var (endpoint, key) = (EndpointOf(caller), $"http/{caller}");
            await http.PutAsync(endpoint, key, RandomValues.Create(100));
            await http.GetAsync(endpoint, key);
        }, Callers, End()));

        await using var client = await cluster.ConnectAsync();
        await client.Keyspaces.CreateAsync(Users);
        await client.Keyspace(Users).Indexes.CreateAsync(
            new(UserRecord.Prefix, KvUserTable.EmailIndex, new KvIndexField("/email")) { IsUnique = true });
        await client.Cluster.SplitRangeAsync($"{UserRecord.Prefix}4", new KvSplitOptions { Keyspace = Users });
        Report("indexed inserts and transfers", await LoadDriver.RunClosedAsync(async caller =>
        {
            var (endpoint, user) = (EndpointOf(caller), new UserRecord(Random.Shared.NextInt64()));
            await http.PutAsync(endpoint, UserRecord.Prefix + user.Id, Encoding.UTF8.GetBytes(user.Json), Users);
            await http.CommitAsync(endpoint, "default", [Increment($"from/{caller}"), Increment($"to/{caller}")]);
        }, FewCallers, End()));
        Report("jobs", await LoadDriver.RunClosedAsync(async caller =>
        {
            await http.EnqueueAsync(EndpointOf(caller), "jobs", RandomValues.Create(100));
            await http.CompleteAsync(EndpointOf(caller), "jobs", await http.TakeAsync(EndpointOf(caller), "jobs"));
        }, FewCallers, End()));

        await documents.LoadAsync(client, Enumerable.Range(0, keys), CancellationToken.None);
        Report("gets",
            await LoadDriver.RunClosedAsync(async () => await client.GetAsync(PopularKey()), Callers, End()));
        Report("scans", await LoadDriver.RunClosedAsync(async () => await client.ScanAsync(KvRange.From(PopularKey()),
            new KvScanOptions { Limit = Random.Shared.Next(1, ScanKeysMax) }).CountAsync(), Listers, End()));

        using var objects = new ObjectStore(cluster.Endpoints, Objects, CancellationToken.None);
        await objects.FillAsync();
        Report("etcd gets", await objects.RepeatAsync(objects.GetAsync, Callers, End()));
        Report("etcd lists", await objects.RepeatAsync(objects.ListAsync, Listers, End()));
        await using var watch = await objects.WatchAsync();
        Report("etcd updates", await objects.RepeatAsync(objects.UpdateAsync, Callers, End()));
        await watch.AwaitRevisionAsync(objects.NewestRevision);

        string EndpointOf(int caller) => cluster.Endpoints[caller % cluster.Endpoints.Length];

        static string Increment(string key) => $$$"""{"update":{"key":"{{{key}}}","increment":1}}""";

        KvBytes PopularKey() => documents.KeyOf((int)Zipfian.Scrambled(keys));

        Task End() => Task.Delay(time);

        void Report(string load, LoadResult result) =>
            output.WriteLine($"{result.RequireSuccess().Operations:N0} {load}");
    }
}
