using System.Globalization;

namespace KvStore.Bench.Suite;

/// <summary>Reads the metrics of a local cluster, by default the cluster at <c>SuiteOptions.BasePort</c>.</summary>
internal static class NodeMetrics
{
    private const int HttpPortOffset = 200;

    /// <summary>
    /// Returns each series of a metric from the first <paramref name="nodes"/> nodes. The labels are returned as
    /// unparsed text.
    /// </summary>
    public static async Task<IEnumerable<(string Labels, double Value)>> ReadAsync(Workspace workspace, int nodes,
        string metric, int? basePort = null) => (await ReadAllAsync(workspace, nodes, basePort))[metric];

    /// <summary>Like <see cref="ReadAsync"/>, but returns all metrics by their names.</summary>
    public static async Task<ILookup<string, (string Labels, double Value)>> ReadAllAsync(Workspace workspace,
        int nodes, int? basePort = null)
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        var pages = await Task.WhenAll(
            from port in Enumerable.Range((basePort ?? workspace.Options.BasePort) + HttpPortOffset, nodes)
            select http.GetStringAsync($"http://127.0.0.1:{port}/metrics", workspace.Interrupted));
        return (
            from line in pages.SelectMany(page => page.Split('\n'))
            where line.StartsWith("kvstore_", StringComparison.Ordinal)
            let name = line.Split('{', ' ')[0]
            let end = line.LastIndexOf(' ')
            select (name, (line[name.Length..end], double.Parse(line.AsSpan(end), CultureInfo.InvariantCulture))))
            .ToLookup(series => series.name, series => series.Item2);
    }

    /// <summary>Sums all series of a metric over the first <paramref name="nodes"/> nodes.</summary>
    /// <exception cref="BenchException">The nodes do not have the metric.</exception>
    public static async Task<double> SumAsync(Workspace workspace, int nodes, string metric) =>
        (await ReadAsync(workspace, nodes, metric)).ToList() is { Count: > 0 } all ? all.Sum(series => series.Value)
            : throw new BenchException($"The nodes do not report {metric}. Build the server again.");
}
