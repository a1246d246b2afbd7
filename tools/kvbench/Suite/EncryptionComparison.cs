using System.Security.Cryptography;
using KvStore.Bench.Data;
using KvStore.Bench.Suite.Large;

namespace KvStore.Bench.Suite;

/// <summary>Compares a node that encrypts its files with one that does not, on the same data.</summary>
internal sealed class EncryptionComparison(Workspace workspace)
{
    private const double RatioMax = 1.1;
    private const int ValueBytes = 100, Callers = 256;

    /// <summary>Random values stay uncompressed, so no decompression hides the cost of decryption.</summary>
    private static readonly RecordSet Records = new(ValueBytes, RecordSet.OneRange);

    private readonly SuiteOptions _options = workspace.Options;

    /// <summary>
    /// The rows in the order of their measurement. The puts come last, because the two nodes complete different numbers
    /// of puts and then no longer hold the same data.
    /// </summary>
    private enum Row { Space, Gets, Restart, Puts }

    /// <exception cref="BenchException">A row failed or missed its target.</exception>
    public async Task RunAsync(TextWriter output)
    {
        var keyFile = workspace.PathOf("master.key");
        await File.WriteAllTextAsync(keyFile, Convert.ToBase64String(RandomNumberGenerator.GetBytes(32)));
        Dictionary<string, object> settings = new()
        {
            ["BalanceNewCluster"] = false, ["RecordMemoryMebibytes"] = 16, ["RecordCacheMebibytes"] = 1,
        };
        using var second = workspace.With(_options with { BasePort = _options.SecondPort });
        await using var plain = await LargeNode.StartAsync(workspace, Records, settings);
        await using var encrypted =
            await LargeNode.StartAsync(second, Records, new(settings) { ["EncryptionKeyFile"] = keyFile });
        foreach (var node in (LargeNode[])[plain, encrypted])
        {
            await node.FillAsync(_options.Keys);
            await BackgroundWork.AwaitEndAsync(workspace, node.Cluster);
        }

        var heading = $"Encryption at rest: {Environment.ProcessorCount} cores, one node with {_options.Keys:N0} "
            + $"values of {ValueBytes} bytes; medians of {_options.Rounds} rounds of {_options.Seconds} s.";
        await new TargetTable(heading, []).MeasureAsync(Enum.GetValues<Row>(), MeasureAsync, output,
            workspace.Interrupted);

        Task<List<TargetResult>> MeasureAsync(Row row) => row switch
        {
            Row.Space => CompareAsync("disk space", "MiB", node => Task.FromResult(Mebibytes(node))),
            Row.Gets => CompareAsync("server CPU time of a get beyond the record cache", "µs",
                node => CpuTimeAsync(node, async key => await node.Client.GetAsync(Records.KeyOf(key)))),
            Row.Restart => CompareAsync("restart after kill -9 with an empty page cache", "s",
                async node => (await node.RestartAsync()).TotalSeconds),
            _ => CompareAsync("server CPU time of an SDK put", "µs", node => CpuTimeAsync(node,
                async key => await node.Client.PutAsync(Records.KeyOf(key), RandomValues.Create(ValueBytes)))),
        };

        async Task<List<TargetResult>> CompareAsync(string load, string unit, Func<LargeNode, Task<double>> measure)
        {
            List<(double Without, double With)> rounds = [];
            for (var round = 0; round < _options.Rounds; round++)
            {
                double? first = round % 2 == 0 ? await measure(plain) : null;
                var with = await measure(encrypted);
                rounds.Add((first ?? await measure(plain), with));
            }

            var ratio = BenchTable.Median(rounds.Select(round => round.With / round.Without));
            return
            [
                new(load, $"{ratio:N2} times: {BenchTable.Median(rounds.Select(round => round.With)):N2} against "
                    + $"{BenchTable.Median(rounds.Select(round => round.Without)):N2} {unit}", null,
                    $"at most {RatioMax} times", ratio <= RatioMax),
            ];
        }
    }

    private static double Mebibytes(LargeNode node) => LargeNode.DiskBytesOf(node.Cluster.DataDirectory) / (1 << 20);

    /// <summary>Returns the node's CPU time per operation on uniformly chosen keys, in microseconds.</summary>
    private async Task<double> CpuTimeAsync(LargeNode node, Func<int, ValueTask> operation) =>
        (await node.Cluster.MeasureAsync(() => LoadDriver.RunClosedAsync(() => operation(Random.Shared.Next(node.Keys)),
            Callers, Task.Delay(TimeSpan.FromSeconds(_options.Seconds), workspace.Interrupted))))
        .RequireSuccess().ServerMicroseconds;
}
