using System.Text.RegularExpressions;
using KvStore.Protocol.Problems;
using KvStore.Protocol.Surveys;
using KvStore.Protocol.V1;
using KvStore.Raft;
using KvStore.Server.Diagnostics.Examination;

namespace KvStore.Cli.Tests.Diagnostics;

/// <summary>
/// Every alert and every lasting refusal has a kind of problem, and its evidence makes the diagnosis report that kind.
/// A new alert, error code or reason fails these tests until it is listed here or diagnosed.
/// </summary>
public sealed class ProblemCoverageTests
{
    private const ulong Minute = 60_000;

    /// <summary>These errors concern one request, or the client's next attempt avoids them.</summary>
    private static readonly ErrorCode[] PassingCodes =
    [
        ErrorCode.Unspecified, ErrorCode.InvalidArgument, ErrorCode.EpochNotMatch, ErrorCode.NotLeader,
        ErrorCode.SessionExpired, ErrorCode.Compacted, ErrorCode.FailedPrecondition, ErrorCode.FutureRevision,
        ErrorCode.NotFound, ErrorCode.Fenced, ErrorCode.NotColocated, ErrorCode.LeaseNotFound, ErrorCode.LockNotFound,
        ErrorCode.LeaseElsewhere, ErrorCode.TokenExpired,
    ];

    /// <summary>The same for reasons. The last two occur only in a node's status.</summary>
    private static readonly ErrorReason[] PassingReasons =
    [
        ErrorReason.Unspecified, ErrorReason.Other, ErrorReason.Stopping, ErrorReason.DuplicateKey,
        ErrorReason.KeyNotFound, ErrorReason.AlreadyExists, ErrorReason.SessionElsewhere,
        ErrorReason.IdempotencyKeyReused, ErrorReason.ResultDiscarded, ErrorReason.NotAnInteger, ErrorReason.Overflow,
        ErrorReason.OutOfBounds, ErrorReason.NotJson, ErrorReason.InvalidPatch, ErrorReason.PatchTestFailed,
        ErrorReason.PatchPathNotFound, ErrorReason.JsonTooLarge, ErrorReason.JsonTooDeep,
        ErrorReason.TooManyPatchOperations, ErrorReason.UpdatesTooLarge, ErrorReason.UniqueViolation,
        ErrorReason.NotIndexable, ErrorReason.IndexNotFound, ErrorReason.NodeWiped, ErrorReason.NodeRemoved,
    ];

    private static readonly Dictionary<string, (ProblemKind Kind, Action<Scene> Cause)> Alerts = new()
    {
        ["MajorityDown"] = (ProblemKind.NoQuorum, s => s.Stop(2, 3)),
        ["NoLeader"] = (ProblemKind.NoLeader, s => s.First.Replica(1)!.Role = "candidate"),
        ["KeyspaceUnavailable"] = (ProblemKind.KeyspaceUnavailable, s => s.Gauge("keyspace_unavailable", 1)),
        ["OperationsFail"] = (ProblemKind.CallsFailing, s => s.Refuse(ErrorCode.Unavailable, ErrorReason.Other)),
        ["DiskFull"] = (ProblemKind.DiskNearlyFull, s => s.Disk(free: 150)),
        ["MemoryFull"] = (ProblemKind.MemoryFull, s => s.First.Status!.Memory = new() { Level = 2 }),
        ["MemoryTight"] = (ProblemKind.MemoryTight, s => s.First.Status!.Memory = new() { Level = 1 }),
        ["TransactionStuck"] = (ProblemKind.TransactionStuck, s => s.Gauge("transaction_oldest_prepared_seconds", 31)),
        ["NodeDown"] = (ProblemKind.NodeDown, s => s.Stop(3)),
        ["NotReady"] = (ProblemKind.NotReady, s => s.First.Status!.Ready = false),
        ["NodeSick"] = (ProblemKind.SlowDisk, s => s.First.Vitals!.SyncUs = 200_000),
        ["Overloaded"] = (ProblemKind.Overloaded, s => s.Gauge("overload_seconds", 3)),
        ["LinkFaulty"] = (ProblemKind.SlowLinks, s => s.First.Vitals!.Ailment = NodeAilment.SlowLinks),
        ["ReplicaStopped"] = (ProblemKind.ReplicaStopped, s => s.First.Replica(1)!.StoppedReason = "corruption"),
        ["CorruptionFound"] = (ProblemKind.Corruption, s => s.Gauge("scrub_unrepaired", 1)),
        ["ScrubOverdue"] = (ProblemKind.ScrubOverdue,
            s => s.Gauge("scrub_interval_seconds", 3600).Gauge("scrub_age_seconds", 9001)),
        ["InternalError"] = (ProblemKind.InternalError, s => s.History.InternalErrors = 1),
        ["DuplicateNode"] = (ProblemKind.DuplicateNode, s => s.History.DuplicatesRefused = 1),
        ["DirectoryRolledBack"] = (ProblemKind.DirectoryRolledBack, s => s.History.Rollbacks = 1),
        ["ReplicaBehind"] = (ProblemKind.ReplicaBehind, s => s.Gauge("follower_behind", 1)),
        ["LeadersChange"] = (ProblemKind.LeadersChanging, s => s.History.ElectionsWon[1] = 5),
        ["LogSyncSlow"] = (ProblemKind.CallsSlow, s => s.History.SyncP99Seconds = 0.1),
        ["ApplySlow"] = (ProblemKind.CallsSlow, s => s.History.ApplyP99Seconds = 0.1),
        ["OperationsSlow"] = (ProblemKind.CallsSlow, s => s.History.OperationP99Seconds = 0.25),
        ["DiskFullSoon"] = (ProblemKind.DiskFilling, s => s.Disk(free: 10_000).History.DiskBytesPerSecond = 1),
        ["ConnectionsNearLimit"] = (ProblemKind.ConnectionsNearLimit,
            s => s.Gauge("connections", 81).Gauge("connections_max", 100)),
        ["ClockWrong"] = (ProblemKind.ClockDrift, s => s.Gauge("clock_wrong", 1)),
        ["CertificateEnds"] = (ProblemKind.CertificateExpiring,
            s => s.Gauge("certificate_end_seconds", 1000).Gauge("time_seconds", 1)),
        ["NodeUnencrypted"] = (ProblemKind.NodeUnencrypted, s => s.First.Status!.Encryption = new() { Enabled = true }),
        ["Restarts"] = (ProblemKind.CrashLoop, s => s.History.Crashes = 3),
        ["MixedVersions"] = (ProblemKind.UpgradeUnfinished, s => s.First.Status!.Version = "0.8.0"),
        ["PrefixTooLarge"] = (ProblemKind.PrefixTooLarge, s => s.Gauge("large_prefix_bytes", 1e10)),
        ["PlacementViolated"] = (ProblemKind.PlacementViolated, s => s.Gauge("keyspace_placement_violated", 1)),
        ["IndexFailed"] = (ProblemKind.IndexFailed, s => s.Gauge("index_failed", 1)),
        ["BackupBehind"] = (ProblemKind.StaleBackup, s => s.Gauge("backup_age_seconds", 601)),
        ["BackupStopped"] = (ProblemKind.StaleBackup, s => s.Gauge("backup_age_seconds", 1801)),
        ["BackupMissing"] = (ProblemKind.BackupMissing, s => s.ExpectsBackup = true),
        ["BackupHoldsHistory"] = (ProblemKind.BackupHoldsHistory,
            s => s.Gauge("backup_held_bytes", 51).Gauge("backup_held_bytes_max", 100)),
        ["BackupHistoryLost"] = (ProblemKind.BackupGap, s => s.Gauge("backup_history_lost", 1)),
        ["StandbyBehind"] = (ProblemKind.StandbyBehind, s => s.Standby(lag: 301, retention: 0)),
        ["StandbyLosesHistory"] = (ProblemKind.StandbyLosesHistory, s => s.Standby(lag: 81, retention: 100)),
    };

    [Fact]
    public void Every_alert_has_a_kind_of_problem()
    {
        var rules = File.ReadAllText(Path.Combine(TestPaths.Root, "config", "prometheus", "alerts.yml"));
        var alerts = Regex.Matches(rules, @"- alert: KvStore(\w+)").Select(match => match.Groups[1].Value);

        Assert.Equal(alerts.Order(StringComparer.Ordinal), Alerts.Keys.Order(StringComparer.Ordinal));
        Assert.Empty(new Scene().Diagnose());
        Assert.All(Alerts.Values, alert =>
        {
            var scene = new Scene();
            alert.Cause(scene);
            Assert.Contains(alert.Kind, scene.Diagnose());
            Assert.NotNull(Problem.RunbookOf(alert.Kind));
        });
    }

    [Fact]
    public void Every_refusal_is_diagnosed_or_known_to_pass()
    {
        Assert.All(Enum.GetValues<ErrorCode>(), code => Assert.Equal(PassingCodes.Contains(code) ? 0 : 1,
            new Scene().Refuse(code, ErrorReason.Other).Diagnose().Count));
        Assert.All(Enum.GetValues<ErrorReason>(), reason => Assert.Equal(PassingReasons.Contains(reason) ? 0 : 1,
            new Scene().Refuse(ErrorCode.FailedPrecondition, reason).Diagnose().Count));
    }

    [Theory]
    [InlineData(2, 0)]
    [InlineData(15, 11)]
    public void A_refusal_that_is_rare_or_over_is_no_problem(uint seconds, uint age) =>
        Assert.Empty(new Scene().Refuse(ErrorCode.Unavailable, ErrorReason.Other, seconds, age).Diagnose());

    [Fact]
    public void An_overload_names_its_largest_source_and_explains_the_refusals()
    {
        var scene = new Scene().Refuse(ErrorCode.ResourceExhausted, ErrorReason.Other)
            .Gauge("overload_seconds", 10).Gauge("overload_source_ratio", 0.97);
        scene.First.Gauges[^1].Labels.Add(new Dictionary<string, string> { ["user"] = "app", ["client"] = "10.0.0.5" });

        var problem = Assert.Single(
            ClusterProblems.Find(new ClusterReport(scene.Map, scene.Nodes, DateTimeOffset.UnixEpoch)));

        Assert.Equal("Node 1 is overloaded.", problem.Summary);
        Assert.Contains("the user app at 10.0.0.5, with 97%", problem.Evidence, StringComparison.Ordinal);
    }

    [Fact]
    public void A_failed_read_is_reported_unless_a_cause_explains_it()
    {
        var scene = new Scene();
        scene.First.Examination!.Reads[0].Error = "it got no answer in time";
        Assert.Equal([ProblemKind.CallsFailing], scene.Diagnose());

        scene.Gauge("index_failed", 1);
        Assert.Equal([ProblemKind.IndexFailed, ProblemKind.CallsFailing], scene.Diagnose());

        scene.Stop(3);
        Assert.Equal([ProblemKind.NodeDown, ProblemKind.IndexFailed], scene.Diagnose());

        // A group with a quorum must serve calls without node 3.
        scene.Nodes[1].Examination!.Reads[0].Error = "it got no answer in time";
        Assert.Equal([ProblemKind.CallsFailing, ProblemKind.NodeDown, ProblemKind.IndexFailed], scene.Diagnose());
    }

    [Fact]
    public void A_cluster_that_is_creating_its_replicas_has_lost_neither_its_quorum_nor_its_links()
    {
        var scene = new Scene();
        foreach (var status in scene.Nodes.Select(node => node.Status!))
        {
            (status.Ready, status.UptimeMs) = (false, Minute);
            status.Replicas[0] = new ReplicaStatus { GroupId = 0, Role = status.Replicas[0].Role, LeaderNode = 1 };
        }

        Assert.Equal([ProblemKind.NoLeader, ProblemKind.NotReady], scene.Diagnose().Distinct());
    }

    [Fact]
    public void The_history_covers_15_minutes_of_counters_and_an_hour_of_the_disk()
    {
        var minute = 0;
        using var history = new CounterHistory(() => new(default(MonotonicTime) + TimeSpan.FromMinutes(minute))
        {
            InternalErrors = minute,
            DiskFreeBytes = 1_000_000 - (600 * minute),
            // Two percent fall into the bucket above 0.1 s.
            Syncs = [98L * minute, 0, 0, 0, 0, 0, 0, 0, 0, 0, 2L * minute],
        });
        for (minute = 1; minute < 100; minute++) history.Record();

        var recent = history.Read();
        Assert.Equal((15 * Minute, 15UL, 0.1, 10.0),
            (recent.WindowMs, recent.InternalErrors, recent.SyncP99Seconds, recent.DiskBytesPerSecond));
    }

    [Fact]
    public void A_node_that_answers_at_the_address_of_another_is_not_taken_for_it()
    {
        var scene = new Scene();
        var roll = new RollCall(scene.Map, "cluster");
        roll.Add([scene.Nodes[0], scene.Nodes[1], scene.Nodes[2] with { Status = scene.Nodes[1].Status }]);

        var report = roll.ToReport(DateTimeOffset.UnixEpoch);
        Assert.Equal([ProblemKind.WrongAddress], ClusterProblems.Find(report).Select(problem => problem.Kind));
        Assert.Equal(["Node 3 was not examined."], Unexamined.In(report));
    }

    [Theory]
    [InlineData("this node belongs to another cluster, not the one that the request names", 1)]
    [InlineData("this node belongs to a standby, or to a cluster that has been replaced", 0)]
    public void An_endpoint_that_only_refuses_the_caller_is_reported_unless_it_is_a_standby(string refusal, int count)
    {
        var scene = new Scene();
        var endpoint = new NodeReport(new(), Status: null) { Failure = new(0, "a:1", NoAnswerCause.Failed, refusal) };
        var report = new ClusterReport(scene.Map, scene.Nodes, DateTimeOffset.UnixEpoch) { Outsiders = [endpoint] };
        Assert.Equal(count, ClusterProblems.Find(report).Count(each => each.Kind == ProblemKind.DifferentClusters));
    }

    [Theory]
    [InlineData(true, "it cannot be reached: Connection refused", 1)]
    [InlineData(false, "it cannot be reached: Connection refused", 0)]
    [InlineData(true, "this node belongs to a standby, or to a cluster that has been replaced", 0)]
    public void An_endpoint_without_a_node_is_reported_unless_it_may_be_a_missing_member(bool isExpected, string detail,
        int count)
    {
        var scene = new Scene();
        var endpoint = new NodeReport(new(), null) { Failure = new(0, "a:1", NoAnswerCause.Unreachable, detail) };
        var report = new ClusterReport(scene.Map, scene.Nodes, DateTimeOffset.UnixEpoch)
        {
            Outsiders = [endpoint],
            ExpectsAllEndpoints = isExpected,
        };
        Assert.Equal(count, ClusterProblems.Find(report).Count(each => each.Kind == ProblemKind.EndpointUnreachable));

        scene.Stop(3);
        Assert.Equal([ProblemKind.NodeDown], ClusterProblems.Find(report).Select(problem => problem.Kind));
    }

    [Theory]
    [InlineData(0.85, 36_000, true), InlineData(0.5, 5_000, true)]
    [InlineData(0.9, 3_000, false), InlineData(0.3, 10_000, false)]
    public void A_lone_node_is_starved_if_it_waits_long_at_most_moments(double stopped, ulong delayUs, bool isStarved)
    {
        var node = new Scene().First with { Vitals = new() { StoppedFraction = stopped, SchedulingDelayUs = delayUs } };
        var problems = ClusterProblems.Find(new ClusterReport(new(), [node], DateTimeOffset.UnixEpoch));
        Assert.Equal(isStarved ? [ProblemKind.StarvedCpu] : [], problems.Select(problem => problem.Kind));
    }

    [Fact]
    public void A_node_that_has_opened_only_its_peer_port_is_not_frozen()
    {
        var scene = new Scene();
        scene.Stop(3);
        scene.First.Vitals!.Links.Add(new PeerLinkVitals { NodeId = 3, IsConnected = true });
        Assert.Equal([ProblemKind.NodeUnreachable], scene.Diagnose());
    }

    [Fact]
    public void The_manual_lists_every_kind_and_has_every_runbook()
    {
        var pages = Path.Combine(TestPaths.Root, "docs", "operating");
        var rows = File.ReadLines(Path.Combine(pages, "troubleshooting.md"))
            .SkipWhile(line => line != "| Area | Kinds |").TakeWhile(line => line.Length > 0);
        var listed = Regex.Matches(string.Concat(rows), @"`(\w+)`").Select(match => match.Groups[1].Value);
        var kinds = Enum.GetValues<ProblemKind>();
        Assert.Equal(kinds.Select(Problem.NameOf).Order(StringComparer.Ordinal), listed.Order(StringComparer.Ordinal));

        var headings = File.ReadAllLines(Path.Combine(pages, "monitoring.md"));
        Assert.All(kinds.Select(Problem.RunbookOf).OfType<string>(), name => Assert.Contains($"### {name}", headings));
    }

    /// <summary>The reports of three healthy nodes, the first of which leads their only group.</summary>
    private sealed class Scene
    {
        public Scene()
        {
            foreach (var id in (ulong[])[1, 2, 3])
            {
                Map.Nodes.Add(new NodeDescriptor { NodeId = id, ClientAddress = $"127.0.0.{id}:1" });
                Map.Groups[0].Replicas.Add(new ReplicaDescriptor { NodeId = id });
                var status = new StatusResponse
                {
                    NodeId = id,
                    ClusterId = "cluster",
                    Ready = true,
                    Version = "0.9.0",
                    Replicas = { new ReplicaStatus { GroupId = 1, Role = id == 1 ? "leader" : "follower" } },
                };
                Nodes.Add(new NodeReport(Map.Nodes[^1], status)
                {
                    Vitals = new(),
                    Examination = new()
                    {
                        Reads = { new GroupRead { GroupId = 1 } },
                        History = new() { WindowMs = 15 * Minute },
                    },
                });
            }
        }

        public ClusterMap Map { get; } = new() { Groups = { new GroupDescriptor { GroupId = 1 } } };
        public List<NodeReport> Nodes { get; } = [];
        public NodeReport First => Nodes[0];
        public NodeHistory History => First.Examination!.History;
        public bool ExpectsBackup { get; set; }

        public Scene Gauge(string name, double value)
        {
            var gauge = new Gauge { Name = $"kvstore_{name}", Value = value, Labels = { ["node"] = "2" } };
            foreach (var label in (string[])["group", "keyspace", "index", "port", "backup", "range"])
                gauge.Labels[label] = "1";
            Nodes[0] = First with { Gauges = [.. First.Gauges, gauge] };
            return this;
        }

        public Scene Disk(double free) => Gauge("disk_free_bytes", free).Gauge("disk_reserve_bytes", 100);

        public Scene Refuse(ErrorCode code, ErrorReason reason, uint seconds = 20, uint age = 10)
        {
            First.Examination!.Refusals.Add(
                new RecentRefusal { Code = code, Reason = reason, Seconds = seconds, AgeSeconds = age });
            return this;
        }

        public void Standby(int lag, uint retention)
        {
            Map.Role = new() { Kind = ClusterRoleKind.Standby, AppliedSecond = 1000, RetentionSeconds = retention };
            Gauge("time_seconds", 1000 + lag);
        }

        public void Stop(params int[] ids)
        {
            foreach (var id in ids)
                Nodes[id - 1] = new(Map.Nodes[id - 1], Status: null)
                {
                    Failure = new((ulong)id, "", NoAnswerCause.Unreachable, "refused"),
                };
        }

        public List<ProblemKind> Diagnose() => ClusterProblems
            .Find(new ClusterReport(Map, Nodes, DateTimeOffset.UnixEpoch) { ExpectsBackup = ExpectsBackup })
            .ConvertAll(problem => problem.Kind);
    }
}
