using KvStore.Node.Calls;
using KvStore.Node.Keyspaces;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;
using static KvStore.Node.Tests.Regions.PolicyLayoutTests;

namespace KvStore.Node.Tests.Regions;

/// <summary>
/// Tests placement policies on a cluster of complete nodes in virtual time, with 60 ms between regions.
/// </summary>
public sealed class PlacedClusterTests
{
    private static readonly TimeSpan Enough = TimeSpan.FromSeconds(60);

    [Fact]
    [Trait("Category", "Long")]
    public void Writes_survive_the_loss_of_the_leader_region_and_the_leaders_return()
    {
        using var world = Start("eu us ap eu us");
        world.Put("a", "before");
        Place(world, Policy("us,eu", SurvivalGoal.Region, replicas: 5));
        var group = world.RangeOf("a").Group;
        Assert.Equal(5, world.Map.Find(group)!.Voters.Count());

        var (lost, began) = (world.NodesIn("us").ToList(), world.Clock.Now);
        foreach (var node in lost) node.Kill();
        world.PutUntilAcknowledged("b", "during");
        Assert.InRange(world.Clock.Now - began, TimeSpan.Zero, TimeSpan.FromSeconds(5));
        world.RunUntil(() => world.NodesIn("eu").Contains(world.LeaderOf(group)), TimeSpan.FromSeconds(5));
        Assert.NotNull(ViolationOf(world));

        foreach (var node in lost) node.Start();
        world.RunUntil(() => ViolationOf(world) is null, TimeSpan.FromSeconds(10), () => ViolationOf(world)!);
        world.RunFor(TimeSpan.FromSeconds(1));
        Assert.Equal(("before", "during"), (world.Get("a"), world.Get("b")));

        // Leader balancing begins after 30 s, and must keep the leaders in their region.
        var term = world.LeaderOf(group)!.Node.TermOf(group);
        world.RunFor(TimeSpan.FromSeconds(35));
        Assert.Null(ViolationOf(world));
        Assert.InRange(world.LeaderOf(group)!.Node.TermOf(group).Value - term.Value, 0UL, 1UL);
    }

    [Fact]
    public void A_range_follows_its_policy_out_of_a_group_with_a_dead_voter()
    {
        using var world = Start("eu us us us ap");
        var wanted = new KeyspaceRecord { Name = "orders", Origin = new() { RequestId = 1 } };
        var orders = world.Run(world.Nodes[0].Node.Keyspaces.CreateAsync(wanted, world.SoonEnough)).Id;
        Place(world, Policy("eu,us", SurvivalGoal.Region), orders);
        var before = GroupOfOrders();
        world.Nodes[0].Kill();
        world.RunFor(TimeSpan.FromSeconds(5));

        Place(world, Policy("us", SurvivalGoal.Zone, readers: "ap"), orders);

        Assert.NotEqual(before, GroupOfOrders());

        GroupId GroupOfOrders() => world.Map.Ranges.Single(range => range.Keyspace == orders).Group;
    }

    [Fact]
    public void A_violation_names_the_node_that_a_move_waits_for()
    {
        using var world = Start("eu us us us ap");
        var wanted = new KeyspaceRecord { Name = "orders", Origin = new() { RequestId = 1 } };
        var policy = Policy("us", SurvivalGoal.Zone);
        Place(world, policy, world.Run(world.Nodes[0].Node.Keyspaces.CreateAsync(wanted, world.SoonEnough)).Id);
        world.Nodes[3].Kill();
        world.RunFor(TimeSpan.FromSeconds(5));

        world.Run(world.Nodes[0].Node.Keyspaces.PlaceAsync(KeyspaceId.Default, policy, world.SoonEnough));
        world.RunFor(TimeSpan.FromSeconds(5));

        Assert.EndsWith($"which has a voter on the unresponsive node {world.Nodes[3].Id}", PolicyViolations.Of(
            world.Map, world.Map.Find(KeyspaceId.Default)!, static _ => null, [world.Nodes[3].Id]));
    }

    [Fact]
    public void A_group_takes_a_weaker_policy_only_if_it_owns_no_lease()
    {
        using var world = Start("eu us ap", groups: 4);
        var (owner, groups) = (world.Map.Groups.Last(HasOnlyDefaultRanges).Id, world.Map.Groups.Count);
        var grant = new GroupCommand { GrantLease = new() { TimeToLiveUs = 3_600_000_000 } };
        world.Nodes[0].Node.Writes.Propose(owner, grant, world.SoonEnough, CallRetry.UntilAnswered,
            static (_, _, error) => Assert.Null(error));
        world.RunFor(TimeSpan.FromSeconds(1));
        var others = world.Map.Groups.Count(HasOnlyDefaultRanges) - 1;

        // The first policy makes the cluster add a group, which leaves the original groups empty. The two later
        // policies ask for one replica, while the empty groups have three. Only an empty group that owns no lease may
        // be reused for them.
        Place(world, Policy("eu", replicas: 1));
        foreach (var region in new[] { "us", "ap" }) PlaceNewKeyspace(region);

        Assert.Equal(3, world.Map.Find(owner)!.Voters.Count());
        Assert.Equal(groups + 3 - Math.Min(others, 2), world.Map.Groups.Count);

        bool HasOnlyDefaultRanges(GroupDescriptor group) => group.Id != GroupId.Meta
            && world.Map.Ranges.All(range => range.Group != group.Id || range.Keyspace == KeyspaceId.Default);

        void PlaceNewKeyspace(string region)
        {
            var wanted = new KeyspaceRecord { Name = region, Origin = new() { RequestId = region[0] } };
            var created = world.Run(world.Nodes[0].Node.Keyspaces.CreateAsync(wanted, world.SoonEnough));
            Place(world, Policy(region, replicas: 1), created.Id);
        }
    }

    [Fact]
    public void A_read_replica_stays_is_rebuilt_and_becomes_a_voter()
    {
        using var world = Start("eu us ap");
        world.Put("a", "1");
        Place(world, Policy("eu", replicas: 1, readers: "us"));
        var (group, reader) = (world.RangeOf("a").Group, world.Nodes[1]);
        var first = ReadReplica();
        world.Put("a", "2");
        world.RunFor(TimeSpan.FromSeconds(3));
        Assert.Equal("2", world.Get("a", ReadConsistency.Stale, reader));

        var reseed = new ReseedReplica { GroupId = group.Value, ReplicaId = first.Id.Value };
        reader.Node.Writes.Propose(GroupId.Meta, KeyspaceProposals.ForMap(new() { ReseedReplica = reseed }),
            world.SoonEnough, CallRetry.UntilAnswered, static (_, _, error) => Assert.Null(error));
        world.RunFor(TimeSpan.FromSeconds(5));
        var second = ReadReplica();
        Assert.True(second.Id > first.Id);
        Assert.Equal("2", world.Get("a", ReadConsistency.Stale, reader));

        Place(world, Policy("us", SurvivalGoal.Region));
        Assert.Contains(second with { Kind = ReplicaKind.Voter, IsReadReplica = false }, world.Map.Find(group)!.Voters);

        ReplicaDescriptor ReadReplica() => Assert.Single(world.Map.Find(group)!.Replicas, each => each.IsReadReplica);
    }

    [Fact]
    public void A_read_replica_without_a_leader_leaves_its_node_ready()
    {
        using var world = Start("eu us ap");
        Place(world, Policy("eu", replicas: 1, readers: "us"));
        world.Nodes[0].Kill();
        world.Nodes[1].Kill();
        world.Nodes[1].Start();
        world.RunUntil(() => world.Nodes[1].Node.NotReadyReason is null, Enough,
            () => world.Nodes[1].Node.NotReadyReason!);
    }

    [Fact]
    public void An_abandoned_group_continues_from_its_read_replica()
    {
        using var world = Start("eu us ap");
        Place(world, Policy("eu", replicas: 1, readers: "us"));
        world.Put("a", "1");
        world.RunFor(TimeSpan.FromSeconds(1));
        world.Nodes[0].Kill();
        world.RunFor(TimeSpan.FromSeconds(5));

        var mark = new QuorumRecovery([world.Nodes[0].Id], world.WallClock.ToUnixTimeMilliseconds());
        Assert.Null(world.Run(world.Nodes[1].Node.TakeOverAsync(world.RangeOf("a").Group, mark, "default")));

        world.PutUntilAcknowledged("b", "2");
        Assert.Equal("1", world.Get("a"));
    }

    [Fact]
    public void Leadership_does_not_return_to_a_corrupt_replica()
    {
        using var world = Start("eu us ap");
        world.Put("a", "1");
        Place(world, Policy("eu", SurvivalGoal.Region));
        // Stop the third voter before corrupting the preferred leader's replica. The rebuild of that replica is then
        // cancelled, so the replica stays corrupt.
        var (group, preferred) = (world.RangeOf("a").Group, world.Nodes[0]);
        world.Nodes[2].Kill();
        world.RunFor(TimeSpan.FromSeconds(3));
        world.Run(preferred.Node.Reads.InspectAsync(group, ReadConsistency.Stale, static (_, replica) => replica,
            default).AsTask())
            .ReportCorruption(new RecordCorruptException("an index page is corrupt")
            {
                IsConfined = true, IsRepairedByReopening = true,
            });
        world.RunUntil(() => world.LeaderOf(group) == world.Nodes[1], Enough);
        var term = preferred.Node.TermOf(group);
        world.RunFor(TimeSpan.FromSeconds(12));
        Assert.Equal(term, preferred.Node.TermOf(group));
    }

    private static VirtualCluster Start(string nodes, int? groups = null)
    {
        var regions = nodes.Split(' ');
        var world = VirtualCluster.Started(seed: 1, regions.Length, options => options with
        {
            Founders =
                [.. options.Founders.Select((founder, i) => founder with { Region = regions[i], Zone = $"z{i}" })],
            MoveBackAfter = TimeSpan.FromSeconds(3), DataGroups = groups ?? options.DataGroups,
        });
        world.Network.Regions = new RegionLayout(["eu", "us", "ap"], TimeSpan.FromMilliseconds(60));
        return world;
    }

    private static void Place(VirtualCluster world, PlacementPolicy policy, KeyspaceId? keyspace = null)
    {
        var id = keyspace ?? KeyspaceId.Default;
        world.Run(world.Nodes.First(node => node.IsUp).Node.Keyspaces.PlaceAsync(id, policy, world.SoonEnough));
        for (var end = world.Clock.Now + Enough; ViolationOf(world, id) is { } violation;)
        {
            Assert.True(world.Clock.Now < end, violation);
            world.RunFor(TimeSpan.FromMilliseconds(100));
        }
        world.RunFor(TimeSpan.FromSeconds(1));
    }

    private static string? ViolationOf(VirtualCluster world, KeyspaceId? id = null) => PolicyViolations.Of(
        world.Map, world.Map.Find(id ?? KeyspaceId.Default)!, group => world.LeaderOf(group)?.Id ?? NodeId.None);
}
