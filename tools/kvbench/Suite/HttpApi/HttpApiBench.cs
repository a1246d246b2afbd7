using System.Globalization;
using System.Text;
using KvStore.Bench.Stores;
using KvStore.Client;

namespace KvStore.Bench.Suite.HttpApi;

/// <summary>
/// Compares the throughput of KvStore's HTTP API with etcd's JSON gateway, and the API's CPU time with KvStore's unary
/// gRPC calls. HTTP callers use etcd's leader and KvStore's first node, which by default leads all groups.
/// </summary>
internal sealed class HttpApiBench(Workspace workspace, double rateRatioMin, double cpuRatioMax) : IAsyncDisposable
{
    private const int FillingCallers = 64;
    private static readonly byte[] Value = new byte[100];

    private readonly SuiteOptions _options = workspace.Options;

    /// <summary>Keys of 16 bytes, whose first letters spread them over the four initial ranges.</summary>
    private readonly string[] _keys = [.. Enumerable.Range(0, workspace.Options.Keys)
        .Select(i => "bjpv"[i % 4] + i.ToString("D15", CultureInfo.InvariantCulture))];

    private readonly Resources _opened = new();
    private Task<List<Api>>? _apis;

    public ValueTask DisposeAsync() => _opened.DisposeAsync();

    /// <summary>Returns the HTTP API, unary gRPC and, if it runs, etcd.</summary>
    private async Task<List<Api>> StartAsync()
    {
        var ours = _opened.Add(LocalCluster.Start(workspace, workspace.Checkout, _options.BasePort));
        var etcd = _options.WithEtcd ? _opened.Add(ReferenceCluster.StartEtcd(workspace)) : null;
        var http = _opened.Add(new HttpStore());
        var sdk = new SdkStore(_opened.Add(
            await KvClient.ConnectAsync(ours.Endpoints, new KvClientOptions { Transport = KvTransport.Unary })));
        List<Api> apis =
        [
            new(i => http.GetAsync(ours.Endpoints[0], _keys[i]), i => http.PutAsync(ours.Endpoints[0], _keys[i], Value),
                ours),
            new(async i => await sdk.GetAsync(_keys[i]), i => sdk.PutAsync(_keys[i], Value), ours),
        ];
        if (etcd is not null) apis.Add(await ConnectAsync(etcd, http));
        var filling =
            new ParallelOptions { MaxDegreeOfParallelism = FillingCallers, CancellationToken = workspace.Interrupted };
        foreach (var api in apis) await Parallel.ForAsync(0, _keys.Length, filling, (i, _) => api.Put(i));
        return apis;
    }

    private async Task<Api> ConnectAsync(ReferenceCluster etcd, HttpStore http)
    {
        etcd.AwaitLeader();
        var leader = await http.FindEtcdLeaderAsync(Workspace.Endpoints(_options.EtcdPort).Split(','));
        var (gets, puts) = (Bodies(""), Bodies($",\"value\":\"{Convert.ToBase64String(Value)}\""));
        return new(i => http.CallEtcdAsync(leader, "kv/range", gets[i]),
            i => http.CallEtcdAsync(leader, "kv/put", puts[i]), etcd);

        byte[][] Bodies(string members) => Array.ConvertAll(_keys, key => Encoding.ASCII.GetBytes(
            $"{{\"key\":\"{Convert.ToBase64String(Encoding.ASCII.GetBytes(key))}\"{members}}}"));
    }

    public async Task<List<TargetResult>> CompareAsync(string calls, Func<Api, Func<int, ValueTask>> callOf)
    {
        var apis = await (_apis ??= StartAsync());
        List<TargetResult> results = [];
        foreach (var callers in _options.Callers)
        {
            var loads = apis.ConvertAll(api => new MeasuredLoad(api.Servers,
                _ => callOf(api)(Random.Shared.Next(_keys.Length))));
            await MeasuredLoad.MeasureInTurnAsync(workspace, callers, loads);
            var rates = loads.ConvertAll(each => each.Throughput.PerSecond);
            var cpu = loads.ConvertAll(each => each.Throughput.ServerMicroseconds);
            var load = $"{calls}, {callers} callers";
            results.Add(rates is [var rate, _, var etcd]
                ? new(load, $"{rate:N0} per second, {rate / etcd:F1} times etcd's", $"{etcd:N0} per second",
                    $"{rateRatioMin} times etcd's", rate >= rateRatioMin * etcd)
                : new(load, $"{rates[0]:N0} per second", null, $"{rateRatioMin} times etcd's", null));
            results.Add(new($"{load}: server CPU time",
                $"{cpu[0]:F1} µs, {cpu[0] / cpu[1]:F2} times the {cpu[1]:F1} µs of unary gRPC",
                cpu is [_, _, var etcdCpu] ? $"{etcdCpu:F1} µs" : null, $"at most {cpuRatioMax} times",
                cpu[0] <= cpuRatioMax * cpu[1]));
        }
        return results;
    }

    /// <summary>
    /// The get and put calls of one API, and the servers that handle them. Each call takes the number of a key.
    /// </summary>
    public sealed record Api(Func<int, ValueTask> Get, Func<int, ValueTask> Put, IServers Servers);
}
