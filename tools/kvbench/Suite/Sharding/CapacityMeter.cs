using System.Diagnostics;
using System.Globalization;

namespace KvStore.Bench.Suite.Sharding;

/// <summary>Measures what a load costs the nodes of one cluster, or of several that are loaded at once.</summary>
internal sealed class CapacityMeter(Workspace workspace, ShardedCluster[] clusters)
{
    public const string ForwardedCalls = "kvstore_forwarded_calls_total",
        TwoPhaseCommits = "kvstore_transaction_protocols_total";

    private const int Replicas = 3, IdleSamples = 3;
    private static readonly TimeSpan IdleTime = TimeSpan.FromSeconds(1);

    /// <summary>The metrics that are reported per operation, and how many nodes count each event.</summary>
    public static readonly (string Name, string Metric, int CountedBy)[] Counters =
    [
        ("log entries", "kvstore_replica_commit_index", Replicas), ("syncs", "kvstore_log_sync_seconds_count", 1),
        ("peer bytes", "kvstore_peer_sent_bytes_total", 1), ("two-phase commits", TwoPhaseCommits, 1),
        ("forwarded calls", ForwardedCalls, 1),
    ];

    private readonly int[] _processes =
        [.. clusters.SelectMany(cluster => cluster.Processes.Nodes()).Select(node => node.Id)];

    /// <summary>The share of a core that each node uses without load.</summary>
    private double[] _idleCores = [];

    /// <summary>The figures of one round. All except the capacity are per operation, for all nodes together.</summary>
    /// <param name="Capacity">The reciprocal of the busiest node's CPU seconds per operation.</param>
    /// <param name="Counts">The increase of each of the <see cref="Counters"/>, by metric.</param>
    public sealed record Round(double Capacity, double Microseconds, double WakeUps, Dictionary<string, double> Counts,
        string? Fault);

    public int Nodes => _processes.Length;

    /// <summary>
    /// Measures the idle use, which <see cref="MeasureAsync"/> subtracts. The lowest sample counts, because background
    /// work during a sample would inflate every later capacity.
    /// </summary>
    public async Task CalibrateAsync()
    {
        _idleCores = [.. Enumerable.Repeat(double.MaxValue, Nodes)];
        for (var sample = 0; sample < IdleSamples; sample++)
        {
            var (usage, seconds) = await ObserveAsync(() => Task.Delay(IdleTime, workspace.Interrupted));
            _idleCores = [.. usage.Zip(_idleCores, (node, lowest) => Math.Min(lowest, node.Seconds / seconds))];
        }
        Console.Error.WriteLine($"  each of {Nodes} idle nodes uses up to {100 * _idleCores.Max():N1}% of a core");
    }

    public async Task<Round> MeasureAsync(Func<Task<LoadResult>> load)
    {
        LoadResult result = null!;
        var before = await ReadCountersAsync();
        var (usage, seconds) = await ObserveAsync(async () => result = await load());
        var after = await ReadCountersAsync();
        var busy = usage.Zip(_idleCores, (node, idle) => node.Seconds - idle * seconds).ToList();
        return new(result.Operations / busy.Max(), 1e6 * busy.Sum() / result.Operations,
            usage.Sum(node => node.WakeUps) / result.Operations,
            after.ToDictionary(each => each.Key, each => (each.Value - before[each.Key]) / result.Operations),
            result.Fault);
    }

    /// <summary>Returns the total of each of the <see cref="Counters"/>, by metric.</summary>
    /// <exception cref="BenchException">The nodes lack a metric.</exception>
    public async Task<Dictionary<string, double>> ReadCountersAsync()
    {
        var pages = await Task.WhenAll(clusters.Select(
            cluster => NodeMetrics.ReadAllAsync(workspace, cluster.Nodes, cluster.Processes.BasePort)));
        return Counters.ToDictionary(counter => counter.Metric, counter => pages.Sum(page =>
            page.Contains(counter.Metric) ? page[counter.Metric].Sum(series => series.Value) / counter.CountedBy
                : throw new BenchException($"The nodes do not report {counter.Metric}.")));
    }

    /// <summary>Returns what each node has used during the work, and the work's duration in seconds.</summary>
    private async Task<((double Seconds, double WakeUps)[] Usage, double Seconds)> ObserveAsync(Func<Task> work)
    {
        var (before, clock) = (Array.ConvertAll(_processes, ReadThreads), Stopwatch.StartNew());
        await work();
        var (after, seconds) = (Array.ConvertAll(_processes, ReadThreads), clock.Elapsed.TotalSeconds);
        return ([.. after.Zip(before, (now, earlier) => (
            now.Sum(thread => thread.Value.Nanoseconds - earlier.GetValueOrDefault(thread.Key).Nanoseconds) / 1e9,
            now.Sum(thread => thread.Value.WakeUps - earlier.GetValueOrDefault(thread.Key).WakeUps)))], seconds);
    }

    /// <summary>
    /// Returns each thread's CPU time, and how often it has been given a core. The clock ticks of
    /// <see cref="ServerCpu"/> are too coarse for a node that gets a tenth of a core.
    /// </summary>
    private static Dictionary<string, (double Nanoseconds, double WakeUps)> ReadThreads(int process)
    {
        Dictionary<string, (double, double)> threads = [];
        foreach (var thread in Directory.GetDirectories($"/proc/{process}/task"))
        {
            try
            {
                var fields = Array.ConvertAll(File.ReadAllText($"{thread}/schedstat").Split(' '),
                    field => double.Parse(field, CultureInfo.InvariantCulture));
                threads[thread] = (fields[0], fields[2]);
            }
            catch (IOException) when (!Directory.Exists(thread))
            {
                // The thread has exited, which a pool thread does only after a long time without work.
            }
        }
        return threads;
    }
}
