using KvStore.Cli.Recovery;
using KvStore.Client;

namespace KvStore.Cli.Tests;

public sealed class RecoveryPlanTests
{
    private static readonly ulong[] Lost = [2, 3];

    [Fact]
    public void The_survivor_with_the_newest_log_takes_over()
    {
        // Replicas 11 to 15 are on nodes 1 to 5.
        var map = Map(new KvGroup(7, 0, 0, Replicas(1, 2, 3, 4, 5)));
        var plan = RecoveryPlan.Of(map, [2, 3, 5],
            [Node(1, Replica(7, 11, lastTerm: 4, last: 90)), Node(4, Replica(7, 14, lastTerm: 5, last: 80))]);
        Assert.Equal((7UL, 4UL), Assert.Single(plan.TakeOvers.Select(step => (step.Group, step.Node))));
    }

    [Fact]
    public void What_has_a_quorum_stays_as_it_is()
    {
        var map = Map(new KvGroup(7, 0, 0, Replicas(1, 3, 4)), new KvGroup(8, 0, 0, Replicas(1, 2, 3)));
        var plan = RecoveryPlan.Of(map, Lost,
            [Node(1, Replica(7, 11), Replica(8, 11)), Node(4, Replica(7, 14))]);
        Assert.Equal(["keeps its quorum", "goes on with node 1"], plan.Steps.Select(step => step.Does));
    }

    [Fact]
    public void A_group_without_a_replica_is_named_and_nothing_is_done()
    {
        var map = Map(new KvGroup(7, 0, 0, Replicas(1, 2, 3)), new KvGroup(8, 0, 0, Replicas(2, 3, 5)))
            with { Ranges = [new KvRangePlace(4, 1, 8, "default", default)] };
        // Neither a stopped replica nor a removed replica counts as a survivor.
        var error = Assert.Throws<CommandException>(() => RecoveryPlan.Of(map, [2, 3, 5],
            [Node(1, Replica(7, 11), Replica(8, 1)), Node(4, Replica(8, 15, role: "stopped"))]));
        Assert.Equal(
            "no replica is left of group 8 (range 4): that data can only be restored from a backup. To give it up, "
            + "repeat the command with --abandon default. Nothing has changed",
            error.Message);
    }

    [Fact]
    public void A_group_is_abandoned_only_if_all_its_keyspaces_are_named()
    {
        var map = Map(new KvGroup(7, 0, 0, Replicas(1)), new KvGroup(8, 0, 0, Replicas(2))) with
        {
            Ranges = [new(4, 1, 8, "cache", default), new(5, 1, 8, "orders", default)],
        };
        KvNodeStatus[] survivors = [Node(1, Replica(7, 11))];

        var error = Assert.Throws<CommandException>(() => RecoveryPlan.Of(map, [2], survivors, "cache"));

        Assert.Contains("--abandon cache,orders.", error.Message, StringComparison.Ordinal);
        Assert.Equal(8UL, Assert.Single(RecoveryPlan.Of(map, [2], survivors, "cache", "orders").TakeOvers).Group);
    }

    [Fact]
    public void A_lost_group_without_ranges_does_not_prevent_the_recovery_of_the_others()
    {
        var map = Map(new KvGroup(7, 0, 0, Replicas(1, 2, 3)), new KvGroup(8, 0, 0, Replicas(2, 3, 5)));

        var plan = RecoveryPlan.Of(map, [2, 3, 5], [Node(1, Replica(7, 11))]);

        Assert.Equal([7UL, 8UL], plan.TakeOvers.Select(step => step.Group));
        Assert.Null(plan.Obstacle);
    }

    [Fact]
    public void A_survivor_whose_replica_does_not_run_makes_no_quorum()
    {
        const string Obstacle = "group 7 has no quorum without node 2, whose replica is damaged or gone: once that "
            + "node's other groups have replicas elsewhere, stop it and add it to --lost";
        var (three, five) = (new KvGroup(7, 0, 0, Replicas(1, 2, 3)), new KvGroup(7, 0, 0, Replicas(1, 2, 3, 4, 5)));
        var (whole, wiped, refilled) = (Node(1, Replica(7, 11)), Node(2), Node(2, Replica(7, 22)));
        Assert.Equal(Obstacle, RecoveryPlan.Of(Map(three), [3], [whole, refilled]).Obstacle);
        Assert.Equal(Obstacle, RecoveryPlan.Of(Map(five), [3, 4, 5], [whole, wiped]).Obstacle);

        var corrupt = Node(2, Replica(7, 12, role: "stopped"), Replica(8, 12));
        var plan = RecoveryPlan.Of(Map(three, new KvGroup(8, 0, 0, Replicas(2, 3, 4))), [3, 4], [whole, corrupt]);
        Assert.Equal((Obstacle, 8UL), (plan.Obstacle, Assert.Single(plan.TakeOvers).Group));
    }

    [Fact]
    public void The_plan_does_not_present_estimates_as_bounds()
    {
        var map = Map(new KvGroup(7, 0, 0, Replicas(1, 2, 3)), new KvGroup(8, 0, 0, Replicas(1, 2, 3)));
        var heard = Replica(7, 11) with { WholeAgo = TimeSpan.FromSeconds(30), WritesPerSecondMax = 5 };
        heard = heard with { CompleteAgo = TimeSpan.FromSeconds(40) };
        var table = RecoveryPlan.Of(map, Lost, [Node(1, heard, Replica(8, 11))])
            .Describe(DateTimeOffset.UnixEpoch.AddMinutes(1));
        Assert.Equal([
                "1970-01-01 00:00:20Z, unknown, 1970-01-01 00:00:30Z, 150", "unknown, unknown, unknown, unknown",
            ],
            table.Rows.Select(row => string.Join(", ", row.TakeLast(4))));
    }

    private static KvClusterMap Map(params KvGroup[] groups) => new("", 1, 2,
        [.. Enumerable.Range(1, 5).Select(n => new KvNode((ulong)n, $"127.0.0.1:{n}", "", ""))], groups, []);

    private static KvReplica[] Replicas(params ulong[] nodes) =>
        [.. nodes.Select(node => new KvReplica(10 + node, node, KvReplicaKind.Voter))];

    private static KvNodeStatus Node(ulong id, params KvReplicaStatus[] replicas) =>
        new(id, "", "", true, "", default, 0, replicas);

    private static KvReplicaStatus Replica(ulong group, ulong id, ulong lastTerm = 1, ulong last = 1,
        string role = "follower") =>
        new(group, id, role, lastTerm, 0, last, last, last, 1, 0, 0, "", "") { LastTerm = lastTerm };
}
