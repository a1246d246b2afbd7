using System.Diagnostics;
using System.Diagnostics.Metrics;
using System.Text.Json;
using KvStore.Node;
using KvStore.Node.Measures;
using KvStore.Protocol.V1;
using KvStore.Raft;
using KvStore.Server.Audit;
using KvStore.Server.Hosting;
using KvStore.Server.Shares;
using KvStore.Server.Tls;
using KvStore.Server.Transport;
using ReplicaStatus = KvStore.Node.ReplicaStatus;

namespace KvStore.Server.Metrics;

/// <summary>
/// What a node tells monitoring. Everything is read when somebody scrapes; the hot path does no more than raise
/// counters.
/// </summary>
internal sealed class NodeMetrics : IDisposable
{
    private readonly KvNode _node;
    private readonly Meter _meter = new("KvStore");

    /// <param name="node">The node.</param>
    /// <param name="measures">What its workers count.</param>
    /// <param name="operations">What it was asked for.</param>
    /// <param name="ports">Its ports, by what they are for.</param>
    /// <param name="disk">That of its data directory.</param>
    /// <param name="plain">Its connections without TLS.</param>
    /// <param name="tls">Null: it has no certificate.</param>
    /// <param name="shares">Its users'.</param>
    /// <param name="audit">Null: it writes none.</param>
    public NodeMetrics(KvNode node, NodeMeasures measures, OperationCounts operations,
        IReadOnlyDictionary<string, ConnectionLimit> ports, DiskSpace disk, PlainConnections plain, NodeTls? tls,
        FairShares shares, AuditLog? audit)
    {
        _node = node;
        Gauge("kvstore_ready", () => node.NotReadyReason is null ? 1 : 0,
            "1 when the node serves. Bad: 0 for minutes; `/readyz` says why.");
        Gauge("kvstore_wal_bytes", () => node.Status().WalBytes,
            "Write-ahead log on disk. Bad: at `WalTargetMebibytes`; writes wait for checkpoints.");
        Gauge("kvstore_disk_free_bytes", disk.Free,
            "Free on the data directory's file system. Bad: near `kvstore_disk_reserve_bytes`.");
        Gauge("kvstore_disk_reserve_bytes", () => disk.Reserve,
            "`DiskReserveMebibytes`: with less free than this, writes are refused.");
        Gauge("kvstore_watches", () => node.Watches, "Watches open on this node.");
        Gauge("kvstore_clock_wrong", () => node.HasSeenWrongClock ? 1 : 0,
            "1 when a clock was found outside its bound since the node's start. Bad: 1; each read asks a quorum.");
        Gauges("kvstore_connections", () => ports.Select(port => Of(port.Value.Open, ("port", port.Key))),
            "Open connections, by port. Bad: near `kvstore_connections_max`.");
        Gauges("kvstore_connections_max", () => ports.Select(port => Of(port.Value.Max, ("port", port.Key))),
            "Connections that a port accepts; more are refused.");
        Counters("kvstore_plain_connections_total", plain.Measure,
            "Connections taken without TLS while `Tls` is `optional`, by port. Bad: rising before that ends.");
        Counters("kvstore_share_refusals_total", shares.MeasureRefusals,
            "Calls and batches that were told to wait for their share, by user.");
        Counters("kvstore_audit_lines_lost_total", () => [new(audit?.LinesLost ?? 0)],
            "Lines that could not be written to the audit log. Bad: any.");
        Gauge("kvstore_certificate_end_seconds", () => tls?.Ends.ToUnixTimeSeconds() ?? 0,
            "When the node's certificate ends, in Unix time; 0 without one. Bad: within a month.");
        DescribeReplicas();
        DescribeProcess();
        BackupMetrics.Describe(_meter, node);
        if (node.Scrubber is { } scrubber) ScrubMetrics.Describe(_meter, scrubber);
        Counters("kvstore_operation_errors_total",
            () => operations.Failures.Select(
                failed => Of(failed.Count, ("operation", failed.Operation), ("code", NameOf(failed.Code)))),
            "Operations that failed, by operation and code. Bad: any `INTERNAL`; more than a few `UNAVAILABLE`.");
        Reader = new MetricReader(_meter,
            new DurationFamily("kvstore_operation_seconds",
                "Operations, those that failed too, by how long they took here. Bad: the 99th percentile above 0.25.",
                () => operations.Durations.Select(
                    each => new MetricSeries([new("operation", each.Operation)], 0, each.Durations))),
            new DurationFamily("kvstore_log_sync_seconds",
                "Writes of the log, by how long they took to be synced. Bad: the 99th percentile above 0.1.",
                () => [new MetricSeries([], 0, measures.LogSyncs)]),
            new DurationFamily("kvstore_apply_seconds",
                "Entries of callers, by how long they took from commit to applied. Bad: the 99th percentile above 0.1.",
                () => [new MetricSeries([], 0, measures.Applies)]));
    }

    public MetricReader Reader { get; }

    public void Dispose()
    {
        Reader.Dispose();
        _meter.Dispose();
    }

    /// <summary>Adds the metrics of cloned and rolled-back data directories.</summary>
    public void DescribeCopies(PeerProcesses processes)
    {
        Counters("kvstore_duplicate_nodes_refused_total", () => [new(processes.Duplicates)],
            "Connections refused because another process was already running as the same node. Bad: any.");
        Counters("kvstore_rollbacks_detected_total", () => [new(_node.Outdated.Rollbacks)],
            "Times this node found that its data directory was rolled back to an older copy. Bad: any.");
    }

    private void DescribeReplicas()
    {
        PerReplica("kvstore_replica_is_leader", r => r.Role == RaftRole.Leader ? 1 : 0,
            "1 for each group that this node leads.");
        PerReplica("kvstore_replica_has_leader", r => r.Leader != NodeId.None ? 1 : 0,
            "1 when the replica knows a leader. Bad: 0 on every node; the group's keys cannot be written.");
        PerReplica("kvstore_replica_term", r => (long)r.Term.Value, "Raft term, by group.");
        PerReplica("kvstore_replica_commit_index", r => (long)r.Commit.Value, "Raft commit index, by group.");
        PerReplica("kvstore_replica_applied_index", r => (long)r.Applied.Value,
            "Applied index, by group. Bad: ever further below the commit index.");
        PerReplica("kvstore_replica_keys", r => r.Keys, "Live keys, by group.");
        PerReplica("kvstore_replica_sessions", r => r.Sessions, "Client sessions, by group.");
        Gauges("kvstore_replica_stopped",
            () => _node.Status().Replicas.Select(r => Of(r.StoppedReason is null ? 0 : 1, GroupOf(r))),
            "1 for each replica that stopped because of damage. Bad: 1.");
        Counters("kvstore_elections_won_total", () => Running().Select(r => Of(r.TimesLed, GroupOf(r))),
            "How often this node became a group's leader. Bad: several in a quarter of an hour.");
        PerFollower("kvstore_follower_lag_entries", follower => follower.Lag,
            "Log entries that a follower lacks, by group and node, as its leader sees it. Bad: ever more.");
        PerFollower("kvstore_follower_behind", follower => follower.IsBehind ? 1 : 0,
            "1 when a follower is silent or seconds behind, as its leader sees it. Bad: 1 for minutes.");
    }

    private void DescribeProcess()
    {
        Gauges("kvstore_build_info", () => [Of(1, ("version", Version()))],
            "1, with the node's version. Bad: several versions for hours.");
        _meter.CreateObservableCounter("process_cpu_seconds_total", () => Environment.CpuUsage.TotalTime.TotalSeconds,
            description: "User and system processor time.");
        Gauge("process_resident_memory_bytes", () => Environment.WorkingSet,
            "Resident memory. Bad: near what the machine has.");
        var start = (long)(Process.GetCurrentProcess().StartTime.ToUniversalTime() - DateTime.UnixEpoch).TotalSeconds;
        Gauge("process_start_time_seconds", () => start,
            "When the process started, in Unix time. Bad: often another one.");
        Gauge("process_open_fds", OpenFiles.Count, "Open files and connections. Bad: above 80 % of `process_max_fds`.");
        Gauge("process_max_fds", OpenFiles.Max, "How many of them the process may have.");
        _meter.CreateObservableGauge("kvstore_time_seconds",
            () => (DateTime.UtcNow - DateTime.UnixEpoch).TotalSeconds,
            description: "The node's Unix time. Bad: a second from its `timestamp()`; backups name moments by it.");
        Gauge("dotnet_gc_heap_bytes", () => GC.GetTotalMemory(forceFullCollection: false), "Managed heap.");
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

    // A stopped replica has nothing more to tell: its last values would look like those of one that is at rest.
    private IEnumerable<ReplicaStatus> Running() => _node.Status().Replicas.Where(r => r.StoppedReason is null);

    private static (string, object) GroupOf(ReplicaStatus replica) => ("group", replica.Group.Value);

    private static Measurement<long> Of(long value, params ReadOnlySpan<(string Name, object Value)> labels)
    {
        var tags = new KeyValuePair<string, object?>[labels.Length];
        for (var i = 0; i < tags.Length; i++) tags[i] = new(labels[i].Name, labels[i].Value);
        return new Measurement<long>(value, tags);
    }
}
