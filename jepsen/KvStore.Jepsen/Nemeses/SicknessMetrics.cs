using System.Globalization;
using KvStore.Jepsen.Processes;

namespace KvStore.Jepsen.Nemeses;

/// <summary>What a node's metrics say about its health.</summary>
/// <param name="IsSick">Whether the node gives up its leaderships.</param>
/// <param name="Evictions">The leadership transfers that its process has begun for that reason.</param>
internal sealed record SicknessMetrics(bool IsSick, long Evictions)
{
    private static readonly HttpClient Http =
        new(new SocketsHttpHandler { UseProxy = false }) { Timeout = TimeSpan.FromSeconds(60) };

    /// <summary>Returns null for an earlier release, which does not judge its health.</summary>
    public static async Task<SicknessMetrics?> ReadAsync(NodeProcess node)
    {
        var lines = (await Http.GetStringAsync(new Uri($"http://{node.Ports.Host}:{node.Ports.Http}/metrics")))
            .Split('\n');
        return ValuesOf("kvstore_leader_evictions_total") is [var evictions]
            ? new SicknessMetrics(ValuesOf("kvstore_node_sick").Contains(1), evictions) : null;

        List<long> ValuesOf(string metric) =>
        [
            .. lines.Where(line => line.StartsWith(metric, StringComparison.Ordinal))
                .Select(line => long.Parse(line.Split(' ')[^1], CultureInfo.InvariantCulture)),
        ];
    }
}
