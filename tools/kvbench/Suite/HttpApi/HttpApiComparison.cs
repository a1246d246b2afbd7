using System.Globalization;
using System.Text;
using KvStore.Bench.Stores;
using KvStore.Client;

namespace KvStore.Bench.Suite.HttpApi;

/// <summary>
/// Compares the throughput of KvStore's HTTP API with etcd's JSON gateway, and the API's CPU time with KvStore's unary
/// gRPC calls. HTTP callers use etcd's leader and KvStore's first node, which by default leads all groups.
/// </summary>
internal sealed class HttpApiComparison(Workspace workspace)
{
    private const double RateRatioMin = 4, CpuRatioMax = 1.3;
    private const int FillingCallers = 64;
    private static readonly byte[] Value = new byte[100];

    private readonly SuiteOptions _options = workspace.Options;

    /// <summary>Keys of 16 bytes, whose first letters spread them over the four initial ranges.</summary>
    private readonly string[] _keys = [.. Enumerable.Range(0, workspace.Options.Keys)
        .Select(i => "bjpv"[i % 4] + i.ToString("D15", CultureInfo.InvariantCulture))];

    /// <summary>Gets come first, because puts leave work in the background.</summary>
    private enum Row { Gets, Puts }

    public async Task RunAsync(TextWriter output)
    {
        var etcdVersion = ReferenceCluster.WantedEtcdVersion(_options);
        using var ours = LocalCluster.Start(workspace, workspace.Checkout, _options.BasePort);
        using var etcd = etcdVersion is null ? null : ReferenceCluster.StartEtcd(workspace);
        using var http = new HttpStore();
        await using var client =
            await KvClient.ConnectAsync(ours.Endpoints, new KvClientOptions { Transport = KvTransport.Unary });
        var sdk = new SdkStore(client);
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

        var heading = $"{Environment.ProcessorCount} cores, {etcdVersion ?? "no etcd"}; medians of {_options.Rounds} "
            + $"rounds of {_options.Seconds} s; 16 B keys, 100 B values, clients and servers on the same machine.";
        await new TargetTable(heading, []) { HasEtcdColumn = true }
            .MeasureAsync([Row.Gets, Row.Puts], row => CompareAsync(row, apis), output, workspace.Interrupted);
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

    /// <param name="row">The operation.</param>
    /// <param name="apis">The HTTP API, unary gRPC and, if it runs, etcd. They take turns in each round.</param>
    private async Task<List<TargetResult>> CompareAsync(Row row, List<Api> apis)
    {
        List<TargetResult> results = [];
        foreach (var callers in _options.Callers)
        {
            var loads = apis.ConvertAll(api => new MeasuredLoad(api.Servers,
                _ => (row == Row.Gets ? api.Get : api.Put)(Random.Shared.Next(_keys.Length))));
            await MeasuredLoad.MeasureInTurnAsync(workspace, callers, loads);
            var rates = loads.ConvertAll(each => each.Throughput.PerSecond);
            var cpu = loads.ConvertAll(each => each.Throughput.ServerMicroseconds);
            var load = $"{row}, {callers} callers";
            results.Add(rates is [var rate, _, var etcd]
                ? new(load, $"{rate:N0} per second, {rate / etcd:F1} times etcd's", $"{etcd:N0} per second",
                    $"{RateRatioMin} times etcd's", rate >= RateRatioMin * etcd)
                : new(load, $"{rates[0]:N0} per second", null, $"{RateRatioMin} times etcd's", null));
            results.Add(new($"{load}: server CPU time",
                $"{cpu[0]:F1} µs, {cpu[0] / cpu[1]:F2} times the {cpu[1]:F1} µs of unary gRPC",
                cpu is [_, _, var etcdCpu] ? $"{etcdCpu:F1} µs" : null, $"at most {CpuRatioMax} times",
                cpu[0] <= CpuRatioMax * cpu[1]));
        }
        return results;
    }

    /// <summary>
    /// The get and put calls of one API, and the servers that handle them. Each call takes the number of a key.
    /// </summary>
    private sealed record Api(Func<int, ValueTask> Get, Func<int, ValueTask> Put, IServers Servers);
}
