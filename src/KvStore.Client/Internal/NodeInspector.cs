using System.Globalization;
using System.Text;
using Grpc.Core;
using KvStore.Client.Diagnostics;
using KvStore.Protocol.Surveys;
using KvStore.Protocol.V1;
using KvStore.Shared.Text;

namespace KvStore.Client.Internal;

/// <summary>Collects as much about one node as the caller's permissions allow.</summary>
internal sealed class NodeInspector(QueriedNode node)
{
    private readonly List<string> _omissions = [];

    /// <exception cref="RpcException">The node did not return its status.</exception>
    public async Task<KvNodeInspection> InspectAsync()
    {
        var status = await node.CallAsync(static (invoker, options) =>
            new Cluster.ClusterClient(invoker).StatusAsync(new(), options)).ConfigureAwait(false);
        var clock = await TryAsync("clock",
            async () => (ClockReading?)await node.ReadClockAsync().ConfigureAwait(false)).ConfigureAwait(false);
        var map = await TryAsync("cluster map", () => node.CallAsync(static (invoker, options) =>
            new Cluster.ClusterClient(invoker).GetMapAsync(new(), options))).ConfigureAwait(false);
        // The gauges are requested before the details, because a node without a quorum takes a long time to refuse the
        // request for details.
        var gauges = await TryAsync("gauges", () => node.CallAsync(static (invoker, options) =>
            new Monitoring.MonitoringClient(invoker).MetricsAsync(new(), options))).ConfigureAwait(false);
        var details = await TryAsync("settings, counters and log", () => node.CallAsync(static (invoker, options) =>
            new Protocol.V1.Diagnostics.DiagnosticsClient(invoker).InspectAsync(new(), options))).ConfigureAwait(false);
        return new KvNodeInspection(KvNodeStatus.From(status))
        {
            Map = map is null ? null : KvClusterMap.From(map), ClockAhead = clock?.Ahead,
            Settings = details?.Settings, Metrics = details?.Metrics ?? (gauges is null ? null : Format(gauges)),
            Log = details?.Log.Select(line => (UnixMicroseconds.ToTime(line.UnixTimeUs), line.Text)).ToList(),
            Omissions = _omissions,
        };
    }

    /// <summary>Writes gauges in the text format of Prometheus, without key names.</summary>
    public static string Format(MetricsResponse response)
    {
        var text = new StringBuilder();
        foreach (var gauge in response.Gauges)
        {
            var labels = string.Join(',', gauge.Labels.Select(label =>
                $"{label.Key}=\"{(Redaction.NamesKeys(label.Key) ? Redaction.Mask : Escape(label.Value))}\""));
            text.Append(gauge.Name).Append(labels.Length == 0 ? " " : $"{{{labels}}} ")
                .Append(gauge.Value.ToString("R", CultureInfo.InvariantCulture)).Append('\n');
        }
        return text.ToString();
    }

    private static string Escape(string value) => value.Replace("\\", "\\\\", StringComparison.Ordinal)
        .Replace("\"", "\\\"", StringComparison.Ordinal).Replace("\n", "\\n", StringComparison.Ordinal);

    private async Task<T?> TryAsync<T>(string part, Func<Task<T>> ask)
    {
        try
        {
            return await ask().ConfigureAwait(false);
        }
        catch (RpcException e)
        {
            _omissions.Add($"{part}: {node.Explain(e).Detail}");
            return default;
        }
    }
}
