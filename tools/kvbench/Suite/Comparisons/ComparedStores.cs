using System.Globalization;
using System.Net.Sockets;
using System.Text;
using Google.Protobuf;
using Grpc.Net.Client;
using KvStore.Bench.Data;
using KvStore.Bench.Stores;
using KvStore.Bench.Suite.HttpApi;
using KvStore.Protocol.V1;

namespace KvStore.Bench.Suite.Comparisons;

/// <summary>
/// Starts and fills each cluster when a row first needs it, and keeps it for the later rows. Every caller has its own
/// connection to each node that it uses.
/// </summary>
/// <param name="letters">The first letters of the keys, which select their ranges in a new KvStore cluster.</param>
internal sealed class ComparedStores(Workspace workspace, string letters = RecordSet.FourRanges) : IAsyncDisposable
{
    public const int Leader = 0, Follower = 1;
    private const int Nodes = 3, ConnectAttemptsMax = 100;
    private static readonly TimeSpan ConnectPause = TimeSpan.FromMilliseconds(100);

    /// <summary>Random values of 100 bytes.</summary>
    private static readonly string[] Values =
        [.. Enumerable.Range(0, 4096).Select(_ => Convert.ToBase64String(RandomValues.Create(75)))];

    private readonly SuiteOptions _options = workspace.Options;

    /// <summary>Keys of 16 bytes.</summary>
    private readonly string[] _keys = [.. Enumerable.Range(0, workspace.Options.Keys)
        .Select(i => letters[i % letters.Length] + i.ToString("D15", CultureInfo.InvariantCulture))];

    private readonly Resources _opened = new();
    private readonly Dictionary<Checkout, Task<ComparedStore>> _releases = [];
    private readonly Dictionary<IServers, List<SdkStore>> _sdks = [];
    private Task<ComparedStore>? _unconfigured, _etcd, _postgres, _valkey;

    public Workspace Workspace => workspace;

    public int Callers { get; } = workspace.Options.Callers.Max();

    private HttpStore Http => field ??= Open(new HttpStore());

    public static string Describe(SuiteOptions options) =>
        $"Three servers; {options.Callers.Max()} callers with their own connections and {options.Keys:N0} keys unless "
        + "stated; 16 B keys, 100 B values. CPU time includes the background work that follows a load.";

    public MeasuredLoad Gets(ComparedStore store) => new(store.Servers, caller => store.Get(caller, Any(_keys)));

    public MeasuredLoad Puts(ComparedStore store) =>
        new(store.Servers, caller => store.Put(caller, Any(_keys), Any(Values)));

    /// <summary>Returns HTTP calls to all nodes of a KvStore cluster with default settings.</summary>
    public Task<ComparedStore> UnconfiguredAsync() => _unconfigured ??= Task.Run(() =>
        FillAsync(HttpOf(Open(LocalCluster.StartWith(workspace, _options.BasePort, [])), node: null)));

    /// <summary>Returns HTTP calls to a KvStore cluster without balancing, whose first node leads all groups.</summary>
    /// <param name="node">The node that receives the calls.</param>
    /// <param name="baseline">Another release, or null for this checkout.</param>
    public async Task<ComparedStore> HttpAsync(int node, Checkout? baseline = null)
    {
        var checkout = baseline ?? workspace.Checkout;
        if (!_releases.TryGetValue(checkout, out var started)) _releases[checkout] = started = StartAsync();
        var cluster = (LocalCluster)(await started).Servers;
        cluster.PlaceLeaders(LeaderPlacement.One);
        return HttpOf(cluster, node);

        async Task<ComparedStore> StartAsync() => await FillAsync(HttpOf(
            Open(LocalCluster.Start(workspace, checkout, baseline is null ? _options.BasePort : _options.SecondPort,
                settings: new() { ["BalanceNewCluster"] = false })), Leader));
    }

    /// <summary>Returns SDK calls with one client per caller, so that no calls are batched.</summary>
    public async Task<ComparedStore> SdkAsync(Checkout? baseline) =>
        await SdkAsync(await HttpAsync(Leader, baseline), Callers);

    /// <summary>Returns SDK calls to the same cluster. The SDK batches the concurrent calls of a client.</summary>
    public async Task<ComparedStore> SdkAsync(ComparedStore store, int clients)
    {
        var cluster = (LocalCluster)store.Servers;
        if (!_sdks.TryGetValue(cluster, out var sdks)) _sdks[cluster] = sdks = [];
        while (sdks.Count < clients) sdks.Add(new SdkStore(Open(await cluster.ConnectAsync())));
        return new(cluster, async (caller, key) => await sdks[caller % clients].GetAsync(key),
            (caller, key, value) => sdks[caller % clients].PutAsync(key, value));
    }

    /// <summary>
    /// Returns a load of unary gRPC puts to the given node. The load bypasses the SDK, which would send each call to
    /// the leader.
    /// </summary>
    public async Task<MeasuredLoad> UnaryPutsAsync(int node, Checkout? baseline)
    {
        var cluster = (LocalCluster)(await HttpAsync(node, baseline)).Servers;
        var clients = PerCaller(() => new Kv.KvClient(Open(GrpcChannel.ForAddress($"http://{cluster.Endpoints[node]}",
            new() { HttpHandler = new SocketsHttpHandler { UseProxy = false }, DisposeHttpClient = true }))));
        return new(cluster, async caller => await clients[caller].PutAsync(new PutRequest
        {
            Key = ByteString.CopyFromUtf8(Any(_keys)), Value = ByteString.CopyFromUtf8(Any(Values)),
        }));
    }

    public Task<ComparedStore> EtcdAsync() => _etcd ??= Task.Run(async () =>
    {
        var nodes = Open(ReferenceCluster.StartEtcd(workspace));
        var clients = PerCaller(() => Open(new EtcdStore(Workspace.Endpoints(_options.EtcdPort).Split(','))));
        await clients[0].AwaitLeaderAsync(workspace.Interrupted);
        return await FillAsync(new(nodes, async (caller, key) => await clients[caller].GetAsync(key),
            (caller, key, value) => clients[caller].PutAsync(key, value)));
    });

    public Task<ComparedStore> PostgresAsync() => _postgres ??= Task.Run(async () =>
    {
        const string Upsert = "insert into kv values ($1, $2) on conflict (key) do update set value = excluded.value";
        var cluster = Open(PostgresCluster.Start(workspace, standbys: 2));
        await cluster.RunAsync("create table kv (key text primary key, value text not null)");
        var store = await FillAsync(new(cluster, GetAsync,
            async (_, key, value) => await cluster.RunAsync(Upsert, key, value)));
        await cluster.RunAsync("vacuum analyze kv");
        return store;

        async ValueTask GetAsync(int _, string key)
        {
            if (await cluster.RunAsync("select value from kv where key = $1", key) != 1)
                throw new BenchException($"The key {key} is missing in PostgreSQL.");
        }
    });

    public Task<ComparedStore> ValkeyAsync() => _valkey ??= Task.Run(async () =>
    {
        var nodes = Open(ReferenceCluster.StartValkey(workspace));
        await (await ConnectToValkeyAsync()).PutAsync(_keys[0], Values[0], replicas: Nodes - 1);
        var clients = PerCaller(() => Open(new ValkeyConnection(_options.ValkeyPort)));
        return await FillAsync(new(nodes, (caller, key) => clients[caller].GetAsync(key),
            (caller, key, value) => clients[caller].PutAsync(key, value)));
    });

    public ValueTask DisposeAsync() => _opened.DisposeAsync();

    private static string Any(string[] choices) => choices[Random.Shared.Next(choices.Length)];

    private static int NodeOf(int? node) => node ?? Random.Shared.Next(Nodes);

    private ComparedStore HttpOf(LocalCluster cluster, int? node)
    {
        var http = Http;
        return new(cluster, (_, key) => http.GetAsync(cluster.Endpoints[NodeOf(node)], key), (_, key, value) =>
            http.PutAsync(cluster.Endpoints[NodeOf(node)], key, Encoding.ASCII.GetBytes(value)));
    }

    private async Task<ValkeyConnection> ConnectToValkeyAsync()
    {
        for (var attempt = 0; ; attempt++)
        {
            try
            {
                return Open(new ValkeyConnection(_options.ValkeyPort));
            }
            catch (SocketException) when (attempt < ConnectAttemptsMax)
            {
                await Task.Delay(ConnectPause, workspace.Interrupted);
            }
        }
    }

    private async Task<ComparedStore> FillAsync(ComparedStore store)
    {
        await Task.WhenAll(Enumerable.Range(0, Callers).Select(async caller =>
        {
            for (var i = caller; i < _keys.Length; i += Callers) await store.Put(caller, _keys[i], Any(Values));
        }));
        return store;
    }

    private T[] PerCaller<T>(Func<T> create) => [.. Enumerable.Range(0, Callers).Select(_ => create())];

    private T Open<T>(T resource) where T : class => _opened.Add(resource);
}
