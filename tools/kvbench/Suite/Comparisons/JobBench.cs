using System.Globalization;
using KvStore.Bench.Suite.HttpApi;
using static KvStore.Bench.Suite.Comparisons.ComparedStores;

namespace KvStore.Bench.Suite.Comparisons;

/// <summary>Measures the HTTP workers of a queue against puts, an earlier release, and BullMQ on Valkey.</summary>
internal sealed class JobBench(Workspace workspace, ComparedStores stores)
{
    private const int BacklogPerWorker = 16;
    private static readonly byte[] Payload = [.. Enumerable.Repeat((byte)'x', 100)];

    private readonly SuiteOptions _options = workspace.Options;
    private readonly int _workers = workspace.Options.Callers.Max();

    /// <param name="putsMax">The limit for a job's CPU time, as a multiple of a put's.</param>
    /// <param name="waitMax">The limit for a lone job's wait, as a multiple of the baseline's.</param>
    public async Task<List<TargetResult>> MeasureAsync(Checkout? baseline, double putsMax, double waitMax)
    {
        var valkey = _options.Valkey.Version;
        using var http = new HttpStore();
        var store = await stores.HttpAsync(Leader);
        var endpoint = ((LocalCluster)store.Servers).Endpoints[Leader];
        var wait = await MeasureLoneJobAsync(http, store, baseline, waitMax);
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
        var cpu = await RatioTarget.Cpu($"a job with {_workers} HTTP workers, against a put", putsMax)
            .MeasureAsync(workspace, _workers, jobs, stores.Puts(store));
        return
        [
            cpu, wait, new($"jobs, {_workers} workers: KvStore", $"{jobs.Throughput}", null, "none", null),
            new($"jobs, {_workers} workers: BullMQ on {valkey ?? "Valkey"}", await MeasureBullMqAsync(valkey), null,
                "none", null),
        ];
    }

    private async Task<TargetResult> MeasureLoneJobAsync(HttpStore http, ComparedStore store, Checkout? baseline,
        double limit)
    {
        var target = RatioTarget.P50($"a lone job's wait for its worker, against {Checkout.NameOf(baseline)}", limit);
        if (baseline is null) return target.Without("--against");
        var (ours, theirs) = (new List<double>(), new List<double>());
        var earlier = await stores.HttpAsync(Leader, baseline);
        for (var job = 0; job < 50 * _options.Rounds; job++)
        {
            ours.Add(await WaitOfLoneJobAsync(http, store));
            theirs.Add(await WaitOfLoneJobAsync(http, earlier));
        }
        var (figure, before) = (BenchTable.Median(ours), BenchTable.Median(theirs));
        return target.Of(figure / before, figure, before);
    }

    /// <summary>Returns the microseconds from the start of an enqueue until a waiting worker has the job.</summary>
    private async Task<double> WaitOfLoneJobAsync(HttpStore http, ComparedStore store)
    {
        var endpoint = ((LocalCluster)store.Servers).Endpoints[Leader];
        var taking = http.TakeAsync(endpoint, "lone").AsTask();
        await Task.Delay(TimeSpan.FromMilliseconds(20), workspace.Interrupted);
        var start = TimeProvider.System.GetTimestamp();
        await http.EnqueueAsync(endpoint, "lone", Payload);
        var receipt = await taking;
        var wait = TimeProvider.System.GetElapsedTime(start);
        await http.CompleteAsync(endpoint, "lone", receipt);
        return wait.TotalMicroseconds;
    }

    private async Task<string> MeasureBullMqAsync(string? valkey)
    {
        var modules = Path.Combine(workspace.Checkout.Root, "artifacts", "bullmq", "node_modules");
        if (valkey is null || !Directory.Exists(modules)) return "not measured without Valkey and npm";
        var servers = (await stores.ValkeyAsync()).Servers;
        var script = Path.Combine(workspace.Checkout.Root, "tools", "kvbench", "Suite", "Comparisons", "bullmq.js");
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
