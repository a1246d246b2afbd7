using Grpc.Core;
using KvStore.Protocol.V1;

namespace KvStore.Server.WebConsole;

/// <summary>What one node has reported about itself.</summary>
/// <param name="Status">Null if the node did not respond.</param>
internal sealed record NodeReport(NodeDescriptor Node, StatusResponse? Status, IReadOnlyList<Gauge> Gauges)
{
    public ulong Id => Node.NodeId;

    /// <summary>The gRPC status code of the status call.</summary>
    public StatusCode Code { get; init; }

    /// <summary>Whether the node is known to run although it has not reported its status.</summary>
    public bool IsSlow { get; init; }

    /// <summary>"ready", "not ready", "slow" or "down".</summary>
    public string Health => Status is null ? IsSlow ? "slow" : "down" : Status.Ready ? "ready" : "not ready";

    /// <summary>
    /// Distinguishes slow nodes from nodes that are down, since a call to either times out. A slow node still answers
    /// pings, which other nodes report as round trips for ten seconds. If no node has reported at all, the local node
    /// is the slow one.
    /// </summary>
    public static NodeReport[] MarkSlow(NodeReport[] reports)
    {
        var statuses = reports.Select(report => report.Status).OfType<StatusResponse>().ToList();
        return
        [
            .. reports.Select(report => report with
            {
                IsSlow = report is { Status: null, Code: not StatusCode.Unavailable } && (statuses.Count == 0
                    || statuses.Exists(status => status.RoundTripMicroseconds.ContainsKey(report.Id))),
            }),
        ];
    }

    public static async Task<NodeReport> ReadAsync(ConsoleCalls calls, NodeDescriptor node)
    {
        var status = ConsoleCalls.AskNodeAsync(node.NodeId, options => calls.Cluster.StatusAsync(new(), options));
        var metrics = ConsoleCalls.AskNodeAsync(node.NodeId, options => calls.Monitoring.MetricsAsync(new(), options));
        await Task.WhenAll(status, metrics).ConfigureAwait(false);
        return new NodeReport(node, status.Result.Response, [.. metrics.Result.Response?.Gauges ?? []])
        {
            Code = status.Result.Code,
        };
    }

    /// <summary>
    /// Returns the age of the backup in seconds. For each range, the lowest reported age is used, because a lagging
    /// replica overstates it.
    /// </summary>
    public static double? BackupAgeSeconds(IEnumerable<NodeReport> reports) =>
        reports.SelectMany(report => report.Gauges).Where(gauge => gauge.Name == "kvstore_backup_age_seconds")
            .GroupBy(gauge => (gauge.Labels["backup"], gauge.Labels["range"]))
            .Max(range => (double?)range.Min(gauge => gauge.Value));

    /// <summary>The greatest value of the gauge <c>kvstore_NAME</c>, or null if it has no series.</summary>
    public double? Max(string name) =>
        Gauges.Where(gauge => gauge.Name == "kvstore_" + name).Max(gauge => (double?)gauge.Value);

    public ReplicaStatus? Replica(ulong group) => Status?.Replicas.FirstOrDefault(replica => replica.GroupId == group);

    /// <summary>The time until the certificate expires, by the node's own clock, or null without TLS.</summary>
    public double? CertificateSeconds =>
        Max("certificate_end_seconds") is > 0 and var end ? end - Max("time_seconds") : null;
}
