using System.Diagnostics;
using System.Diagnostics.Metrics;
using System.Text.Json;
using KvStore.Node;
using KvStore.Node.Measures;
using KvStore.Node.Workers;
using KvStore.Protocol.V1;
using KvStore.Raft;
using KvStore.Server.Audit;
using KvStore.Server.Connections;
using KvStore.Server.Diagnostics;
using KvStore.Server.Forwarding;
using KvStore.Server.Peers;
using KvStore.Server.Platform;
using KvStore.Server.RateLimits;
using KvStore.Server.Stalls;
using KvStore.Server.Telemetry;
using KvStore.Server.Tls;
using ReplicaStatus = KvStore.Node.ReplicaStatus;

namespace KvStore.Server.Metrics;

/// <summary>
/// The node's metrics. Values are read when they are scraped, so the hot path only increments counters. A description
/// may end with a sentence that starts with "Investigate if", which has its own column in the manual.
/// </summary>
internal sealed class NodeMetrics : IDisposable
{
    private readonly KvNode _node;
    private readonly Meter _meter = new("KvStore");

    /// <param name="node">The local node.</param>
    /// <param name="measures">The measurements of the node's workers.</param>
    /// <param name="operations">The latencies and errors of client operations.</param>
    /// <param name="ports">The connection limit of each port, by the port's purpose.</param>
    /// <param name="disk">The space on the data directory's disk.</param>
    /// <param name="plain">The counts of connections without TLS.</param>
    /// <param name="tls">The node's TLS state, or null if it has no certificate.</param>
    /// <param name="rateLimiter">The per-user rate limiter.</param>
    /// <param name="audit">The audit log, or null if the node writes none.</param>
    public NodeMetrics(KvNode node, NodeWorkerMetrics measures, OperationCounts operations,
        IReadOnlyDictionary<string, ConnectionLimit> ports, DiskSpace disk, PlainConnections plain, NodeTls? tls,
        UserRateLimiter rateLimiter, AuditLog? audit)
    {
        _node = node;
        Gauge("kvstore_ready", () => node.NotReadyReason is null ? 1 : 0,
            "1 if the node is ready to serve requests. Investigate if it stays 0 for minutes; `/readyz` gives the "
            + "reason.");
        Gauge("kvstore_wal_bytes", () => node.Status().WalBytes,
            "Size of the write-ahead log (WAL) on disk. Investigate if it reaches `WalTargetMebibytes`, where writes "
            + "wait for checkpoints.");
        Counters("kvstore_checkpoint_waits_total", () => [new(measures.CheckpointWaits)],
            "Times that the WAL became full, so that all writes had to wait for a checkpoint. Investigate if it "
            + "increases.");
        Counters("kvstore_reclamations_total", () => [new(measures.Reclamations)],
            "Completed passes that reclaimed the disk space of a replica's overwritten and deleted records.");
        Gauge("kvstore_log_compression_pending_bytes", () => node.CompressionPendingBytes,
            "Size of the complete record log files that are due for compression. Investigate if it stays above 0 on an "
            + "idle node; the node's log gives the reason.");
        Counters("kvstore_log_compression_saved_bytes_total", () => [new(measures.CompressionSavedBytes)],
            "Disk space that the compression of record log files has freed.");
        Gauge("kvstore_disk_free_bytes", disk.Free,
            "Free space on the file system of the data directory. Investigate if it approaches "
            + "`kvstore_disk_reserve_bytes`.");
        Gauge("kvstore_disk_reserve_bytes", () => disk.Reserve,
            "The free space below which writes are refused (`DiskReserveMebibytes`).");
        Gauge("kvstore_watches", () => node.Watches.Count, "Watches open on this node.");
        Gauge("kvstore_clock_wrong", () => node.HasSeenWrongClock ? 1 : 0,
            "1 if clock drift beyond the configured bound was detected since the node started. Investigate if it is 1, "
            + "because TTLs and leases may be imprecise, and `LeaseReads` is ignored.");
        Gauges("kvstore_connections", () => ports.Select(port => Of(port.Value.Open, ("port", port.Key))),
            "Open connections, by port. Investigate if it approaches `kvstore_connections_max`.");
        Gauges("kvstore_connections_max", () => ports.Select(port => Of(port.Value.Max, ("port", port.Key))),
            "The connection limit, by port. Further connections are refused.");
        Counters("kvstore_plain_connections_total", plain.Measure,
            "Plain-text connections accepted while `Tls` is `optional`, by port. Investigate if it still increases "
            + "when you are about to require TLS.");
        Counters("kvstore_share_refusals_total", rateLimiter.MeasureRefusals,
            "Calls and batches throttled by the per-user rate limit, by user.");
        Counters("kvstore_audit_lines_lost_total", () => [new(audit?.LinesLost ?? 0)],
            "Records that could not be written to the audit log. Investigate if it increases.");
        Gauge("kvstore_certificate_end_seconds", () => tls?.Ends.ToUnixTimeSeconds() ?? 0,
            "Expiry time of the node's certificate in Unix time, or 0 without TLS. Investigate if it is less than a "
            + "month away.");
        _meter.CreateObservableGauge("kvstore_peer_round_trip_seconds",
            () => node.RoundTrips.Peers.Select(peer => new Measurement<double>(
                peer.Smoothed.TotalSeconds, new KeyValuePair<string, object?>("node", peer.Node.Value))),
            description: "Median of the recent round trips to another node, by node. Investigate if it exceeds a fifth "
                + "of `ElectionTimeoutMinMilliseconds`.");
        DescribeReplicas();
        DescribeProcess();
        MemoryMetrics.Describe(_meter, node);
        BackupMetrics.Describe(_meter, node);
        StandbyMetrics.Describe(_meter, node);
        TransactionMetrics.Describe(_meter, node);
        LockMetrics.Describe(_meter, node);
        HandOffMetrics.Describe(_meter, node);
        KeyspaceMetrics.Describe(_meter, node);
        IndexMetrics.Describe(_meter, node);
        BalancingMetrics.Describe(_meter, node);
        SicknessMetrics.Describe(_meter, node.Health);
        if (node.Scrubber is { } scrubber) ScrubMetrics.Describe(_meter, scrubber, node);
        Counters("kvstore_internal_errors_total", () => [new(node.RequestFailures.Count)],
            "Unexpected exceptions that were confined to a request. Investigate if it increases.");
        Counters("kvstore_operation_errors_total",
            () => operations.Failures.Select(
                failed => Of(failed.Count, ("operation", failed.Operation), ("code", NameOf(failed.Code)))),
            "Failed operations, by operation and code. Investigate if any fail with `INTERNAL`, or more than a few "
            + "with `UNAVAILABLE`.");
        Reader = new MetricReader(_meter,
            new LatencyHistogramFamily("kvstore_operation_seconds",
                "Latency of operations on this node, including failed ones, by operation. Investigate if the 99th "
                + "percentile exceeds 0.25 s.",
                () => operations.Durations.Select(
                    each => new MetricSeries([new("operation", each.Operation)], 0, each.Durations))),
            new LatencyHistogramFamily("kvstore_log_sync_seconds",
                "Time to write and sync a batch of the WAL. Investigate if the 99th percentile exceeds 0.1 s.",
                () => [new MetricSeries([], 0, measures.LogSyncs)]),
            new LatencyHistogramFamily("kvstore_apply_seconds",
                "Time from the commit of a client's log entry until it is applied. Investigate if the 99th percentile "
                + "exceeds 0.1 s.",
                () => [new MetricSeries([], 0, measures.Applies)]),
            TransactionMetrics.LockWaits(node), HandOffMetrics.Pauses(node));
    }

    public MetricReader Reader { get; }

    public void Dispose()
    {
        Reader.Dispose();
        _meter.Dispose();
    }

    public void DescribeEncryption(bool isEnabled) => Gauge("kvstore_encryption_enabled", () => isEnabled ? 1 : 0,
        "1 if the node encrypts new files. Investigate if it differs between the nodes.");

    public void DescribeQueues(QueueMetrics queues) => queues.Describe(_meter);

    public void DescribeProblems(VitalsMeter vitals) => ProblemMetrics.Describe(_meter, _node.Id, vitals);

    public void DescribeOverload(Overload.AdmissionController admission) => OverloadMetrics.Describe(_meter, admission);

    public void DescribeStalls(StallMonitor stalls)
    {
        Counters("kvstore_stalls_total", stalls.MeasureCounts,
            "Stalls of more than 100 ms, by main cause. Investigate if it increases steadily.");
        _meter.CreateObservableCounter("kvstore_stall_seconds_total", stalls.MeasureSeconds,
            description: "Time spent in stalls of more than 100 ms, by cause.");
    }

    public void DescribeThreads(Func<IEnumerable<IWorker>> workers, TcpTransport transport) =>
        _meter.CreateObservableCounter("kvstore_thread_busy_seconds_total",
            () => workers().Select(worker => (worker.Name, Time: worker.Busy?.Total ?? TimeSpan.Zero))
                .Concat(transport.Traffic.Select(peer => (Name: $"peer-{peer.Node}", Time: peer.Traffic.ReceiveTime)))
                .GroupBy(thread => thread.Name, (name, threads) => new Measurement<double>(
                    threads.Sum(thread => thread.Time.TotalSeconds),
                    new KeyValuePair<string, object?>("thread", name))),
            description: "Time that a single thread has spent working or waiting for the disk, by thread. Its rate is "
                + "the utilization. `peer-N` receives the frames of node N. Investigate if the rate stays above 0.8, "
                + "except for the WAL writer, whose batches grow with the load.");

    public void DescribeForwarding(ForwardedCallCounts counts) => Counters("kvstore_forwarded_calls_total",
        () => Enum.GetValues<ForwardingWay>()
            .Select(way => Of(counts[way], ("way", way.ToString().ToLowerInvariant()))),
        "Calls forwarded to another node, by way: in a peer `frame`, by `grpc`, or as the `fetch` of a large response "
        + "to a frame.");

    public void DescribeTraffic(TcpTransport transport)
    {
        PerPeer("kvstore_peer_sent_bytes_total", traffic => traffic.SentBytes, "Bytes sent to another node, by node.");
        PerPeer("kvstore_peer_received_bytes_total", traffic => traffic.ReceivedBytes,
            "Bytes received from another node, by node.");
        PerPeer("kvstore_peer_compression_saved_bytes_total", traffic => traffic.SavedBytes,
            "Bytes that compression has removed from the data sent to a node in another region, by node.");
        PerPeer("kvstore_peer_dropped_frames_total", traffic => traffic.DroppedFrames,
            "Messages to another node that were dropped for lack of a working connection, by node. Investigate if it "
            + "increases steadily.");
        Counters("kvstore_peer_relayed_bytes_total", () => [new(transport.Tunnels.CarriedBytes)],
            "Bytes that this node has relayed between two other nodes. Investigate if it increases, which means that "
            + "their direct link has failed.");

        void PerPeer(string name, Func<PeerTraffic, long> value, string description) => Counters(name,
            () => transport.Traffic.Select(peer => Of(value(peer.Traffic), ("node", peer.Node.Value))), description);
    }

    /// <summary>Adds the metrics of cloned and rolled-back data directories.</summary>
    public void DescribeCopies(PeerProcesses processes)
    {
        Counters("kvstore_duplicate_nodes_refused_total", () => [new(processes.Duplicates)],
            "Connections refused because another process was already running as the same node. Investigate if it "
            + "increases.");
        Counters("kvstore_rollbacks_detected_total", () => [new(_node.Outdated.Rollbacks)],
            "Times this node found that its data directory was rolled back to an older copy. Investigate if it "
            + "increases.");
    }

    private void DescribeReplicas()
    {
        PerReplica("kvstore_replica_is_leader", r => r.Role == RaftRole.Leader ? 1 : 0,
            "1 if this node is the leader, by group.");
        PerReplica("kvstore_replica_has_leader", r => r.Leader != NodeId.None ? 1 : 0,
            "1 if the replica knows a leader, by group. Investigate if it is 0 on every node, which means that the "
            + "group's keys cannot be written.");
        PerReplica("kvstore_replica_term", r => (long)r.Term.Value, "Raft term, by group.");
        PerReplica("kvstore_replica_commit_index", r => (long)r.Commit.Value, "Raft commit index, by group.");
        PerReplica("kvstore_replica_applied_index", r => (long)r.Applied.Value,
            "Raft applied index, by group. Investigate if it falls further and further behind the commit index.");
        PerReplica("kvstore_replica_keys", r => r.Keys, "Live keys, by group.");
        PerReplica("kvstore_replica_sessions", r => r.Sessions, "Client sessions, by group.");
        Gauges("kvstore_replica_stopped",
            () => _node.Status().Replicas.Select(r => Of(r.HasFailed ? 1 : 0, GroupOf(r))),
            "1 if the replica has stopped because of corruption, by group. Investigate if it is 1.");
        Counters("kvstore_elections_won_total", () => Running().Select(r => Of(r.TimesLed, GroupOf(r))),
            "Elections that this node has won, by group. Investigate if several occur within 15 minutes.");
        PerFollower("kvstore_follower_lag_entries", follower => follower.Lag,
            "Replication lag in log entries as seen by the leader, by group and follower node. Investigate if it keeps "
            + "growing.");
        PerFollower("kvstore_follower_behind", follower => follower.IsBehind ? 1 : 0,
            "1 if the leader finds a follower unresponsive or seconds behind, by group and node. Investigate if it "
            + "stays 1 for minutes.");
    }

    private void DescribeProcess()
    {
        Gauges("kvstore_build_info", () => [Of(1, ("version", Version()))],
            "Always 1, with the node's release in the label `version`. Investigate if nodes report different versions "
            + "for hours.");
        Gauges("kvstore_runtime_info", () => [Of(1, ("version", Environment.Version.ToString()))],
            "Always 1, with the version of the node's .NET runtime in the label `version`. Investigate if a security "
            + "advisory affects that version.");
        _meter.CreateObservableCounter("process_cpu_seconds_total", () => Environment.CpuUsage.TotalTime.TotalSeconds,
            description: "User and system CPU time.");
        Gauge("process_resident_memory_bytes", () => Environment.WorkingSet,
            "Resident memory. Investigate if it approaches `kvstore_memory_limit_bytes`.");
        var start = (long)(Process.GetCurrentProcess().StartTime.ToUniversalTime() - DateTime.UnixEpoch).TotalSeconds;
        Gauge("process_start_time_seconds", () => start,
            "Start time of the process in Unix time. Investigate if it changes often.");
        Gauge("process_open_fds", INodePlatform.Current.CountOpenFiles,
            "Open file descriptors, including connections. Investigate if it exceeds 80% of `process_max_fds`.");
        Gauge("process_max_fds", OpenFiles.Max, "The limit on open file descriptors.");
        _meter.CreateObservableGauge("kvstore_time_seconds",
            () => (Ambient.UtcNow - DateTime.UnixEpoch).TotalSeconds,
            description: "The node's wall clock in Unix time, which dates the recovery points of backups. Investigate "
                + "if it differs from its `timestamp()` by a second or more.");
        Gauge("dotnet_gc_heap_bytes", () => GC.GetTotalMemory(forceFullCollection: false), "Size of the managed heap.");
    }

    private static string Version() => typeof(NodeMetrics).Assembly.GetName().Version!.ToString(3);

    private static string NameOf(ErrorCode? code) =>
        code is { } known ? JsonNamingPolicy.SnakeCaseUpper.ConvertName(known.ToString()) : "CANCELLED";

    private void Gauge(string name, Func<long> value, string description) =>
        _meter.CreateObservableGauge(name, value, description: description);

    private void Gauges(string name, Func<IEnumerable<Measurement<long>>> values, string description) =>
        _meter.CreateObservableGauge(name, values, description: description);

    private void Counters(string name, Func<IEnumerable<Measurement<long>>> values, string description) =>
        _meter.CreateObservableCounter(name, values, description: description);

    private void PerReplica(string name, Func<ReplicaStatus, long> value, string description) =>
        Gauges(name, () => Running().Select(r => Of(value(r), GroupOf(r))), description);

    private void PerFollower(string name, Func<FollowerStatus, long> value, string description) =>
        Gauges(name,
            () => Running().SelectMany(
                r => r.Followers.Select(follower => Of(value(follower), GroupOf(r), ("node", follower.Node.Value)))),
            description);

    // Stopped replicas are omitted, because their last values would look like those of an idle replica.
    private IEnumerable<ReplicaStatus> Running() => _node.Status().Replicas.Where(r => r.StoppedReason is null);

    private static (string, object) GroupOf(ReplicaStatus replica) => ("group", replica.Group.Value);

    private static Measurement<long> Of(long value, params ReadOnlySpan<(string Name, object Value)> labels)
    {
        var tags = new KeyValuePair<string, object?>[labels.Length];
        for (var i = 0; i < tags.Length; i++) tags[i] = new(labels[i].Name, labels[i].Value);
        return new Measurement<long>(value, tags);
    }
}
