using KvStore.Protocol.Problems;
using KvStore.Protocol.Surveys;
using KvStore.Protocol.V1;

namespace KvStore.Cli.Tests.Diagnostics;

/// <summary>The diagnosis of evidence that is ambiguous or has several causes. Each case starts healthy.</summary>
public sealed class ClusterProblemsTests
{
    private const ulong Ms = 1000;

    private readonly ClusterMap _map = new()
    {
        ClusterVersion = 8, Groups = { new GroupDescriptor { GroupId = 1, LeaderNode = 1 } },
    };

    private readonly Dictionary<ulong, NodeReport> _nodes = [];

    public ClusterProblemsTests()
    {
        ulong[] ids = [1, 2, 3];
        foreach (var id in ids)
        {
            _map.Groups[0].Replicas.Add(new ReplicaDescriptor { NodeId = id });
            var role = id == 1 ? "leader" : "follower";
            var vitals = new NodeVitals { SyncUs = 2 * Ms, GcWindowUs = 15_000 * Ms };
            var status = new StatusResponse
            {
                Ready = true, Version = "0.8.0", NewestClusterVersion = 8, UptimeMs = 60_000,
                Replicas = { new ReplicaStatus { GroupId = 1, Role = role, LeaderNode = 1 } },
            };
            foreach (var peer in ids.Where(peer => peer != id))
            {
                status.RoundTripMicroseconds[peer] = Ms;
                vitals.Links.Add(
                    new PeerLinkVitals { NodeId = peer, IsHeard = true, HearsUs = true, IsConnected = true });
            }
            _nodes[id] = new NodeReport(new() { NodeId = id }, status) { Vitals = vitals, Settings = vitals.Settings };
        }
    }

    [Theory]
    [InlineData("Connection refused", true, false, "node_down 3")]
    [InlineData("Connection refused", true, true, "no_report 3")]
    [InlineData("timeout", true, true, "no_report 3")]
    [InlineData("timeout", false, true, "node_frozen 3")]
    [InlineData("timeout", false, false, "node_unreachable 3")]
    [InlineData("No route to host", false, false, "node_unreachable 3")]
    public void A_node_without_a_report_is_judged_by_its_peers(string error, bool isHeard, bool isConnected,
        string expected)
    {
        Lose(3, error, isHeard, isConnected);
        Assert.Equal(expected, Diagnose());
    }

    [Theory]
    [InlineData(true, "no_report 1")]
    [InlineData(false, "no_leader, node_frozen 1")]
    public void A_leader_without_a_report_leads_while_it_is_heard(bool isHeard, string expected)
    {
        Lose(1, "timeout", isHeard, isConnected: true);
        Assert.Equal(expected, Diagnose());
    }

    [Theory]
    [InlineData(200, 0, 0, "slow_disk 2")]
    [InlineData(300, 120, 0, "starved_cpu 2")]
    [InlineData(900, 120, 0, "slow_disk 2, starved_cpu 2")]
    [InlineData(700, 0, 5000, "long_gc 2")]
    [InlineData(2, 120, 4000, "starved_cpu 2")]
    [InlineData(2, 120, 9000, "starved_cpu 2, long_gc 2")]
    [InlineData(40, 40, 2000, "")]
    public void A_cause_of_slowness_is_named_only_beyond_what_the_others_explain(ulong syncMs, ulong delayMs,
        ulong gcMs, string expected)
    {
        var vitals = _nodes[2].Vitals!;
        (vitals.SyncUs, vitals.SchedulingDelayUs) = (syncMs * Ms, delayMs * Ms);
        (vitals.GcPauseUs, vitals.GcPauseMaxUs) = (gcMs * Ms, gcMs * Ms / 5);
        Assert.Equal(expected, Diagnose());
    }

    [Fact]
    public void A_disk_is_slow_for_as_long_as_its_node_avoids_leading_because_of_it()
    {
        (_nodes[2].Vitals!.SyncUs, _nodes[2].Vitals!.Ailment) = (30 * Ms, NodeAilment.SlowDisk);
        Assert.Equal("slow_disk 2", Diagnose());
    }

    [Fact]
    public void Round_trips_through_a_relay_are_not_blamed_on_slow_links()
    {
        _nodes[2].Vitals!.Ailment = NodeAilment.SlowLinks;
        Assert.Equal("slow_links 2", Diagnose());
        Cut(1, 2);
        _nodes[2].Vitals!.Links[0].RelayNode = 3;
        Assert.Equal("cut_link 1 2", Diagnose());
    }

    [Fact]
    public void A_node_that_is_cut_off_is_one_problem_which_includes_its_symptoms()
    {
        Cut(1, 3);
        Cut(2, 3);
        (_nodes[3].Status!.Ready, _nodes[3].Status!.NotReadyReason) = (false, "group 1 has no leader");
        foreach (var id in (ulong[])[1, 3])
            _nodes[id] = _nodes[id] with
            {
                Gauges =
                [
                    new() { Name = "kvstore_keyspace_unavailable", Labels = { ["keyspace"] = "a" }, Value = id - 1 },
                    new()
                    {
                        Name = "kvstore_keyspace_placement_violated", Labels = { ["keyspace"] = "a" }, Value = id - 1,
                    },
                ],
            };
        Assert.Equal("cut_link 3", Diagnose());
        Assert.Contains("Node 3 is not ready", Find()[0].Evidence, StringComparison.Ordinal);
    }

    [Fact]
    public void A_node_without_a_leader_is_a_symptom_of_that_problem_in_any_wording()
    {
        foreach (var replica in _nodes.Values.Select(node => node.Status!.Replicas[0]))
            (replica.Role, replica.LeaderNode) = ("candidate", 0);
        (_nodes[3].Status!.Ready, _nodes[3].Status!.NotReadyReason) = (false, "group 1 is electing");

        var problem = Assert.Single(Find());

        Assert.Equal(ProblemKind.NoLeader, problem.Kind);
        Assert.Contains("Node 3 is not ready", problem.Evidence, StringComparison.Ordinal);
    }

    [Fact]
    public void A_learner_without_a_leader_does_not_explain_why_its_node_is_not_ready()
    {
        foreach (var replica in _nodes.Values.Select(node => node.Status!.Replicas[0]))
            (replica.Role, replica.LeaderNode) = ("candidate", 0);
        _map.Groups[0].LeaderNode = 0;
        _map.Groups[0].Replicas[2].Learner = true;
        _nodes[3].Status!.Ready = false;

        Assert.Equal([ProblemKind.NoLeader, ProblemKind.NotReady], Find().Select(problem => problem.Kind));
    }

    [Fact]
    public void A_silent_link_is_not_blamed_while_an_end_has_just_started_or_stalls()
    {
        Cut(1, 2);
        Assert.Equal("cut_link 1 2", Diagnose());
        _nodes[2] = _nodes[2] with { IsLate = true };
        Assert.Equal("", Diagnose());
        _nodes[2] = _nodes[2] with { IsLate = false };
        _nodes[2].Status!.UptimeMs = 1000;
        Assert.Equal("", Diagnose());
        (_nodes[2].Status!.UptimeMs, _nodes[2].Vitals!.PendingSyncUs) = (60_000, 9000 * Ms);
        Assert.Equal("hanging_disk 2", Diagnose());
    }

    [Fact]
    public void A_cut_that_only_one_end_has_noticed_is_not_a_one_way_link()
    {
        var link = _nodes[2].LinkTo(1)!;
        (link.IsHeard, link.MissedPings) = (false, 2);
        Assert.Equal("", Diagnose());
        (link.MissedPings, _nodes[1].LinkTo(2)!.MissedPings) = (4, 4);
        Assert.Equal("one_way_link 1 2", Diagnose());
        Assert.StartsWith("The link from node 1 to node 2", Find()[0].Summary, StringComparison.Ordinal);
    }

    [Fact]
    public void A_node_that_resumes_just_after_the_others_have_reported_has_no_one_way_links()
    {
        foreach (var link in (PeerLinkVitals[])[_nodes[1].LinkTo(3)!, _nodes[2].LinkTo(3)!])
            (link.IsHeard, link.MissedPings) = (false, 40);

        Assert.Equal("", Diagnose());
    }

    [Theory]
    [InlineData(4, 3, 3, "cut_link 1")]
    [InlineData(3, 4, 4, "cut_link 1")]
    [InlineData(4, 4, 3, "cut_link 1")]
    [InlineData(3, 4, 3, "")]
    public void An_isolated_node_is_one_problem_whichever_ends_notice_it_first(uint first, uint second, uint third,
        string expected)
    {
        Cut(1, 2);
        Cut(1, 3);
        (_nodes[1].LinkTo(2)!.MissedPings, _nodes[1].LinkTo(3)!.MissedPings) = (first, first);
        (_nodes[2].LinkTo(1)!.MissedPings, _nodes[3].LinkTo(1)!.MissedPings) = (second, third);

        Assert.Equal(expected, Diagnose());
    }

    [Fact]
    public void A_repaired_link_whose_second_direction_has_not_returned_yet_is_not_a_one_way_link()
    {
        var (returned, missing) = (_nodes[1].LinkTo(2)!, _nodes[2].LinkTo(1)!);
        (returned.IsNewlyHeard, returned.MissedPings) = (true, 5);
        (missing.IsHeard, missing.MissedPings) = (false, 5);
        Assert.Equal("", Diagnose());

        returned.IsNewlyHeard = false;
        Assert.Equal("one_way_link 1 2", Diagnose());
    }

    [Theory]
    [InlineData(300, 30, 12, "packet_loss 1 2")]
    [InlineData(300, 30, 2, "")]
    [InlineData(90_000, 30, 12, "")]
    public void Packet_loss_must_be_lasting_and_frequent(uint sent, uint lost, uint seconds, string expected)
    {
        var link = _nodes[1].LinkTo(2)!;
        (link.SentSegments, link.LostSegments, link.LossySeconds) = (sent, lost, seconds);
        Assert.Equal(expected, Diagnose());
    }

    [Fact]
    public void Released_locks_are_blocked_only_by_a_group_without_a_quorum()
    {
        var awaiting = new Gauge { Name = "kvstore_locks_awaiting_group", Value = 2, Labels = { ["group"] = "1" } };
        _nodes[1] = _nodes[1] with { Gauges = [awaiting] };
        Assert.Equal("", Diagnose());

        foreach (var node in (ulong[])[2, 3]) _nodes[node].Replica(1)!.Role = "stopped";
        var blocked = Assert.Single(Find(), problem => problem.Kind == ProblemKind.LockBlocked);
        Assert.Equal("Locks are waiting for group 1.", blocked.Summary);
        Assert.Contains("kvctl cluster recover", blocked.Remedy, StringComparison.Ordinal);
    }

    [Fact]
    public void Waits_for_a_lock_make_a_key_hot_unless_a_fault_explains_them()
    {
        var rates = new CallRates { Operations = 100, LockWaits = 50, LockWaitSeconds = 8 };
        var row = new KeyRates { Key = new() { Keyspace = "default", Hidden = true }, Rates = rates };
        _nodes[1] = _nodes[1] with { Load = new() { Total = rates, Keys = { row }, ContendedKeys = { row } } };
        Assert.Equal("hot_key 1", Diagnose());
        _nodes[2].Vitals!.SyncUs = 200 * Ms;
        Assert.Equal("slow_disk 2", Diagnose());
    }

    [Theory]
    [InlineData(true, "", "node_unencrypted 2, node_unencrypted 3")]
    [InlineData(true, "key", "node_unencrypted 3")]
    [InlineData(false, "", "")]
    public void A_node_without_a_key_is_a_problem_if_another_node_encrypts(bool encrypts, string key, string expected)
    {
        _nodes[1].Status!.Encryption = new() { Enabled = encrypts };
        _nodes[2].Status!.Encryption = new() { KeyId = key };
        Assert.Equal(expected, Diagnose());
    }

    private void Lose(ulong node, string error, bool isHeard, bool isConnected)
    {
        var cause = error == "timeout" ? NoAnswerCause.TimedOut : NoAnswerCause.Unreachable;
        _nodes[node] = new(new() { NodeId = node }, Status: null) { Failure = new(node, "a:1", cause, error) };
        foreach (var link in _nodes.Values.Select(other => other.LinkTo(node)).OfType<PeerLinkVitals>())
            (link.IsHeard, link.IsConnected, link.MissedPings) = (isHeard, isConnected, isHeard ? 0U : 9U);
    }

    private void Cut(ulong first, ulong second)
    {
        foreach (var link in (PeerLinkVitals[])[_nodes[first].LinkTo(second)!, _nodes[second].LinkTo(first)!])
            (link.IsHeard, link.HearsUs, link.IsConnected, link.MissedPings) = (false, false, false, 9);
    }

    private List<Problem> Find() =>
        ClusterProblems.Find(new ClusterReport(_map, [.. _nodes.Values], DateTimeOffset.UnixEpoch));

    private string Diagnose() => string.Join(", ", Find().Select(problem =>
        string.Join(' ', [Problem.NameOf(problem.Kind), .. problem.Nodes.Select(id => $"{id}")])));
}
