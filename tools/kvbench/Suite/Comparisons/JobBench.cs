using System.Globalization;
using KvStore.Bench.Suite.HttpApi;
using static KvStore.Bench.Suite.Comparisons.ComparedStores;

namespace KvStore.Bench.Suite.Comparisons;

/// <summary>Measures the HTTP workers of a queue against BullMQ on Valkey.</summary>
internal sealed class JobBench(ComparedStores stores)
{
    private const int BacklogPerWorker = 16;
    private static readonly byte[] Payload = [.. Enumerable.Repeat((byte)'x', 100)];

    private readonly SuiteOptions _options = stores.Workspace.Options;
    private readonly int _workers = stores.Callers;

    public async Task<List<TargetResult>> MeasureAsync()
    {
        var valkey = _options.Valkey.Version;
        using var http = new HttpStore();
        var store = await stores.HttpAsync(Leader);
        var endpoint = ((LocalCluster)store.Servers).Endpoints[Leader];
        await Task.WhenAll(Enumerable.Range(0, _workers).Select(async _ =>
        {
            for (var job = 0; job < BacklogPerWorker; job++) await http.EnqueueAsync(endpoint, "jobs", Payload);
        }));
        var jobs = new MeasuredLoad(store.Servers, async _ =>
        {
            var receipt = await http.TakeAsync(endpoint, "jobs");
            await http.EnqueueAsync(endpoint, "jobs", Payload);
            await http.CompleteAsync(endpoint, "jobs", receipt);
        });
        await MeasuredLoad.MeasureInTurnAsync(stores.Workspace, _workers, jobs);
        return
        [
            TargetResult.WithoutTarget($"jobs, {_workers} workers: KvStore", $"{jobs.Throughput}"),
            TargetResult.WithoutTarget($"jobs, {_workers} workers: BullMQ on {valkey ?? "Valkey"}",
                await MeasureBullMqAsync(valkey)),
        ];
    }

    private async Task<string> MeasureBullMqAsync(string? valkey)
    {
        var root = stores.Workspace.Checkout.Root;
        var modules = Path.Combine(root, "artifacts", "bullmq", "node_modules");
        if (valkey is null || !Directory.Exists(modules)) return "not measured without Valkey and npm";
        var servers = (await stores.ValkeyAsync()).Servers;
        var script = Path.Combine(root, "tools", "kvbench", "Suite", "Comparisons", "bullmq.js");
        Run(seconds: 0);
        List<Throughput> rounds = [];
        for (var round = 0; round < _options.Rounds; round++)
        {
            var before = servers.CpuTime();
            var figures = Array.ConvertAll(Run(_options.Seconds).Split(' '),
                text => double.Parse(text, CultureInfo.InvariantCulture));
            rounds.Add(new(figures[0] / figures[1], (servers.CpuTime() - before).TotalMicroseconds / figures[0]));
        }
        return $"{Throughput.Median(rounds)}";

        string Run(double seconds) => new Command("node", script, _options.ValkeyPort, _workers, seconds)
        {
            Variables = { ["NODE_PATH"] = modules },
        }.Run();
    }
}
