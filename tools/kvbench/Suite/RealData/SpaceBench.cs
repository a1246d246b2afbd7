using KvStore.Bench.Suite.Large;

namespace KvStore.Bench.Suite.RealData;

/// <summary>
/// Measures the disk space of a node's stores per byte of live keys and values, without the write-ahead log. Under
/// overwrites, the space grows until it is reclaimed, so it is sampled between the first and the last reclamation.
/// </summary>
internal sealed class SpaceBench(Workspace workspace, LargeNode node)
{
    private const int Reclamations = 3, SamplesPerOverwrite = 8, SamplesMax = 200;

    /// <summary>
    /// The minimum number of bytes written between two samples. Reclamation waits for checkpoints, so even a node with
    /// little data needs this much.
    /// </summary>
    private const int SampleBytesMin = 8 << 20;

    public async Task<List<TargetResult>> MeasureAsync(string values, double insertedMax, double overwrittenMax)
    {
        var load = $"disk space per live byte of {node.LiveBytes / 1e6:N0} MB of {values}";
        var (inserted, first) = (SpacePerLiveByte(), await CountReclamationsAsync());
        Console.Error.WriteLine($"  {inserted:N2} bytes per live byte after inserts");
        var step = Math.Max(node.Keys / SamplesPerOverwrite, SampleBytesMin / node.Records.RecordBytes);
        List<double> samples = [];
        for (var (steps, done) = (0, 0.0); done < Reclamations; steps++)
        {
            if (steps == SamplesMax)
                throw new BenchException($"Only {done} reclamations have ended after {(long)steps * step:N0} writes.");
            await node.Records.LoadAsync(node.Client,
                Enumerable.Range(0, step).Select(_ => Random.Shared.Next(node.Keys)), workspace.Interrupted);
            await BackgroundWork.AwaitEndAsync(workspace, node.Cluster);
            var (space, previous) = (SpacePerLiveByte(), done);
            done = await CountReclamationsAsync() - first;
            Console.Error.WriteLine($"  {space:N2} bytes per live byte after {done} reclamations");
            if (previous > 0 || done >= Reclamations) samples.Add(space);
        }
        return
        [
            new($"{load}, after inserts", $"{inserted:N2}", null, $"at most {insertedMax}", inserted <= insertedMax),
            new($"{load}, under overwrites through {Reclamations} reclamations",
                $"{samples.Average():N2} on average, from {samples.Min():N2} to {samples.Max():N2}", null,
                $"at most {overwrittenMax} on average", samples.Average() <= overwrittenMax),
        ];
    }

    private Task<double> CountReclamationsAsync() =>
        NodeMetrics.SumAsync(workspace, nodes: 1, "kvstore_reclamations_total");

    private double SpacePerLiveByte() => LargeNode.DiskBytesOf(node.StoresDirectory) / node.LiveBytes;
}
