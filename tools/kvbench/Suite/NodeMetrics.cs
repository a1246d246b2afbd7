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
        string metric, int? basePort = null)
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        var endpoints =
            Workspace.Endpoints((basePort ?? workspace.Options.BasePort) + HttpPortOffset).Split(',').Take(nodes);
        var pages = await Task.WhenAll(
            endpoints.Select(endpoint => http.GetStringAsync($"http://{endpoint}/metrics", workspace.Interrupted)));
        return
            from line in pages.SelectMany(page => page.Split('\n'))
            where line.Split('{', ' ')[0] == metric
            let end = line.LastIndexOf(' ')
            select (line[metric.Length..end], double.Parse(line.AsSpan(end), CultureInfo.InvariantCulture));
    }

    /// <summary>Sums all series of a metric over the first <paramref name="nodes"/> nodes.</summary>
    /// <exception cref="BenchException">The nodes do not have the metric.</exception>
    public static async Task<double> SumAsync(Workspace workspace, int nodes, string metric) =>
        (await ReadAsync(workspace, nodes, metric)).ToList() is { Count: > 0 } all ? all.Sum(series => series.Value)
            : throw new BenchException($"The nodes do not report {metric}. Build the server again.");
}
