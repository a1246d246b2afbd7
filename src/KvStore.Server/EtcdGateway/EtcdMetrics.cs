using System.Globalization;
using KvStore.Node;
using KvStore.Raft;
using KvStore.Server.Etcd;
using KvStore.Server.Etcd.Metrics;
using KvStore.Server.Http;
using KvStore.Server.Metrics;
using KvStore.Server.Requests;

namespace KvStore.Server.EtcdGateway;

/// <summary>Serves the metrics that etcd's standard alerts and dashboard read, under etcd's names.</summary>
internal sealed class EtcdMetrics(KvNode node, EtcdKeyspaces keyspaces, EtcdRevisions revisions, EtcdAlarms alarms,
    DiskSpace disk, CallMetrics calls)
{
    /// <summary>The node's own metrics that etcd has too. The label, if any, names the other node.</summary>
    private static readonly (string Native, string Etcd, string? Label)[] Renamed =
    [
        ("kvstore_log_sync_seconds", "etcd_disk_wal_fsync_duration_seconds", null),
        // Applying entries is the closest equivalent of etcd's backend commit: both move a write from the log to the
        // store while the client waits.
        ("kvstore_apply_seconds", "etcd_disk_backend_commit_duration_seconds", null),
        ("kvstore_watches", "etcd_debugging_mvcc_watcher_total", null),
        ("kvstore_peer_sent_bytes_total", "etcd_network_peer_sent_bytes_total", "To"),
        ("kvstore_peer_received_bytes_total", "etcd_network_peer_received_bytes_total", "From"),
        ("kvstore_peer_dropped_frames_total", "etcd_network_peer_sent_failures_total", "To"),
    ];

    public Task ServeAsync(HttpExchange request, MetricReader reader)
    {
        var native = reader.Read();
        return PrometheusText.WriteAsync(request.Http.Response,
        [
            .. OfKeyspace(request), .. calls.Read(),
            .. from each in Renamed
               join family in native on each.Native equals family.Name
               select family with
               {
                   Name = each.Etcd,
                   Series = each.Label is not { } label ? family.Series : [.. family.Series.Select(
                       series => series with { Labels = Member(label, (ulong)series.Labels[0].Value!) })],
               },
            new("etcd_network_peer_round_trip_time_seconds", "Round trips of pings to another node.",
                MetricKind.Histogram,
                [.. node.RoundTrips.Samples.Select(
                    peer => new MetricSeries(Member("To", peer.Key.Value), 0, peer.Value))]),
            .. native.Where(family => family.Name.StartsWith("process_", StringComparison.Ordinal)),
        ]);
    }

    /// <summary>
    /// Returns the metrics of the called keyspace. A node without a replica only relays calls, so it has no figures for
    /// the keyspace.
    /// </summary>
    private List<MetricFamily> OfKeyspace(IncomingRequest request)
    {
        try
        {
            var keyspace = keyspaces.Of(request);
            if (node.Status().Replicas.FirstOrDefault(each => each.Group == keyspace.Group) is not { } replica)
                return [];
            var store = revisions.StoreOf(keyspace);
            var bytesMax = store.RecordBytes + Math.Max(0, disk.Free() - disk.Reserve);
            return
            [
                HasLeader(replica.Leader != NodeId.None),
                MetricFamily.Gauge("etcd_server_is_leader", "1 if this node leads the keyspace's group.",
                    replica.Role == RaftRole.Leader ? 1 : 0),
                MetricFamily.Counter("etcd_server_leader_changes_seen_total", "New leaders of the keyspace's group.",
                    replica.LeadersSeen),
                MetricFamily.Gauge("etcd_server_proposals_committed_total", "Raft commit index.", replica.Commit.Value),
                MetricFamily.Gauge("etcd_server_proposals_applied_total", "Raft applied index.", replica.Applied.Value),
                MetricFamily.Gauge("etcd_server_quota_backend_bytes",
                    "The size at which the keyspace's quota or the disk refuses writes.",
                    // etcd's alerts compare this gauge with the total size, which includes history. A keyspace's quota
                    // limits only live keys, so report the quota plus the current size of the history.
                    alarms.QuotaOf(keyspace) is > 0 and var quota
                        ? Math.Min(bytesMax, (double)store.RecordBytes + quota - store.Bytes) : bytesMax),
                MetricFamily.Gauge("etcd_mvcc_db_total_size_in_bytes", "Size of the keys with their history.",
                    store.RecordBytes),
                MetricFamily.Gauge("etcd_mvcc_db_total_size_in_use_in_bytes", "Size of the keys with their history.",
                    store.RecordBytes),
                MetricFamily.Gauge("etcd_debugging_mvcc_keys_total", "Live keys.", store.Keys),
                MetricFamily.Gauge("etcd_debugging_mvcc_current_revision", "Newest revision.", store.Revision.Value),
            ];
        }
        catch (NodeException)
        {
            // The keyspace cannot be served here, for which /readyz gives the reason.
            return [HasLeader(false)];
        }
    }

    private static MetricFamily HasLeader(bool hasLeader) =>
        MetricFamily.Gauge("etcd_server_has_leader", "1 if the keyspace's group has a leader.", hasLeader ? 1 : 0);

    private static KeyValuePair<string, object?>[] Member(string label, ulong id) =>
        [new(label, id.ToString("x", CultureInfo.InvariantCulture))];
}
