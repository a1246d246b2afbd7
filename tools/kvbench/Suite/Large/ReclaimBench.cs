using KvStore.Bench.Data;
using KvStore.Client;

namespace KvStore.Bench.Suite.Large;

/// <summary>
/// Overwrites the keys of one group until its space has been reclaimed twice, while another group takes puts, and
/// counts how often writes had to wait for a checkpoint.
/// </summary>
internal sealed class ReclaimBench(Workspace workspace, int keys)
{
    private const int Reclamations = 2, ValueBytes = 100, KeysPerLoad = 1000, Loaders = 16, PutsPerSecond = 200;

    /// <summary>
    /// The benchmark gives up after <c>OverwritesPerKeyMax</c> × (keys + <c>HistoryRevisions</c>) overwrites. Two
    /// reclamations normally need about 3 × (keys + <c>HistoryRevisions</c>).
    /// </summary>
    private const long OverwritesPerKeyMax = 10, HistoryRevisions = 1_000_000;

    private static readonly RecordSet Records = new(ValueBytes, RecordSet.OneRange) { Order = KeyOrder.Ascending };

    private readonly byte[] _value = new byte[ValueBytes];
    private long _written;
    private volatile bool _hasFailed;

    public async Task<TargetResult> MeasureAsync()
    {
        // Without balancing, the keys that begin with "b" stay in one group, and the key "v" in another.
        using var cluster =
            LocalCluster.StartSingle(workspace, workspace.Options.BasePort, new() { ["BalanceNewCluster"] = false });
        await using var client = await KvClient.ConnectAsync(cluster.Endpoints[0]);
        var options = new ParallelOptions
        {
            MaxDegreeOfParallelism = Loaders, CancellationToken = workspace.Interrupted,
        };
        await Parallel.ForAsync(0, Loads, options, (number, _) => LoadAsync(client, number));

        // Overwriting random blocks of keys leaves live records in every file, which the node has to copy.
        var reclaimed = AwaitReclamationsAsync();
        var results = await Task.WhenAll(
            LoadDriver.RunOpenAsync(async () => await client.PutAsync("v", _value), PutsPerSecond, reclaimed),
            LoadDriver.RunClosedAsync(() => LoadAsync(client, Random.Shared.Next(Loads)), Loaders, reclaimed));
        if (results.FirstOrDefault(result => result.Fault is not null) is { Fault: { } fault })
            throw new BenchException(fault);
        var waits = await ReadAsync("kvstore_checkpoint_waits_total");
        return new($"overwrites of {keys:N0} keys through {Reclamations} reclamations",
            $"{waits} waits for a checkpoint in {_written - keys:N0} overwrites; the puts of another group took "
            + $"{results[0].P99:N0} ms at p99 and at most {results[0].Longest:N0} ms", null, "no wait", waits == 0);
    }

    private int Loads => (keys + KeysPerLoad - 1) / KeysPerLoad;

    private async ValueTask LoadAsync(KvClient client, int number)
    {
        var first = number * KeysPerLoad;
        var count = Math.Min(KeysPerLoad, keys - first);
        try
        {
            await Records.LoadAsync(client, Enumerable.Range(first, count), workspace.Interrupted);
        }
        catch (KvException)
        {
            _hasFailed = true;
            throw;
        }
        Interlocked.Add(ref _written, count);
    }

    private async Task AwaitReclamationsAsync()
    {
        for (var done = 0; done < Reclamations && !_hasFailed;)
        {
            await Task.Delay(TimeSpan.FromSeconds(1), workspace.Interrupted);
            var overwrites = Volatile.Read(ref _written) - keys;
            if (await ReadAsync("kvstore_reclamations_total") > done)
                Console.Error.WriteLine($"  reclamation {++done} ended after {overwrites:N0} overwrites");
            else if (overwrites > OverwritesPerKeyMax * (keys + HistoryRevisions))
                throw new BenchException($"Only {done} reclamations have ended after {overwrites:N0} overwrites.");
        }
    }

    private Task<double> ReadAsync(string metric) => NodeMetrics.SumAsync(workspace, nodes: 1, metric);
}
