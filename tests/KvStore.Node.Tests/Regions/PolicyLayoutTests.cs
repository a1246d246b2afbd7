using Google.Protobuf;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Tests.Regions;

/// <summary>
/// Tests in which regions the meta group's leader places voters and read replicas for each placement policy.
/// </summary>
public sealed class PolicyLayoutTests
{
    private const SurvivalGoal Any = SurvivalGoal.None, Zone = SurvivalGoal.Zone, Region = SurvivalGoal.Region;

    [Theory]
    [InlineData("eu us ap", "us", Region, 0, "", "ap eu us", "ap eu us")]
    [InlineData("eu eu us us ap ap", "us,ap", Region, 5, "", "ap ap eu us us", "ap eu eu us us")]
    [InlineData("eu eu eu us ap", "eu", Region, 0, "us", "ap eu us", "ap eu us")]
    [InlineData("eu us ap sa", "eu", Region, 0, "us", "ap eu sa +us", "ap eu sa")]
    [InlineData("eu eu eu us ap", "eu", Zone, 0, "us,ap", "eu eu eu +ap +us", "ap eu eu eu us")]
    [InlineData("us us us eu eu eu", "eu", Zone, 0, "us", "eu eu eu +us", "eu eu eu us us")]
    [InlineData("eu us ap", "ap", Any, 1, "eu", "ap +eu", "ap eu us")]
    public void A_policy_gives_its_layout_and_leaves_other_keyspaces_alone(string nodes, string leaders,
        SurvivalGoal survive, int replicas, string readers, string expected, string meta)
    {
        var cluster = new PlacedMap(nodes);
        var system = cluster.LayoutOf(KeyspaceId.System);
        Assert.Null(cluster.Place(Policy(leaders, survive, replicas, readers)));
        Assert.Equal(expected, cluster.LayoutOf(KeyspaceId.Default));
        Assert.Null(cluster.Violation);
        Assert.Equal(system, cluster.LayoutOf(KeyspaceId.System));
        // For the meta group, compare only the number of voters per region and ignore the regions' names. Some of its
        // voters may be placed in any region that meets the survival goal.
        Assert.Equal(Shape(meta), Shape(cluster.LayoutOf(GroupId.Meta)));

        Assert.Null(cluster.Place(PlacementPolicy.None));
        Assert.All(cluster.Map.Groups.Skip(1), group => Assert.Equal(3, group.Voters.Count()));
        Assert.All(cluster.Map.Groups.Skip(1), group => Assert.Equal(3, group.Replicas.Count));

        static int[] Shape(string layout) => [.. layout.Split(' ').CountBy(each => each).Select(n => n.Value).Order()];
    }

    [Theory]
    [InlineData("eu us ap", "sa", Any, 0, "", "no active node is in the region 'sa' (found: eu, us, ap)")]
    [InlineData("eu us ap", "", Any, 0, "sa", "no active node is in the region 'sa'")]
    [InlineData("eu us ap", "", Any, 4, "", "4 replicas need as many active nodes (found: 3)")]
    [InlineData("eu us ap", "eu,us", Any, 1, "", "each of the 2 leader regions needs a voter")]
    [InlineData("eu eu us us", "", Region, 0, "", "at most 1 per region (found: 2 in eu, 2 in us)")]
    [InlineData("eu eu eu us ap", "", Region, 5, "", "needs 5 active nodes with at most 2 per region")]
    [InlineData("eu eu us ap", "eu", Zone, 0, "", "in the region 'eu' with at most 1 per zone (found: 1 in eu/z1, 1")]
    [InlineData("eu us ap", "", Region, 2, "", "requires at least 3 replicas")]
    [InlineData("eu us ap", "eu,eu", Any, 0, "", "the region 'eu' is listed twice")]
    [InlineData("eu us ap", "e u", Any, 0, "", "'e u' is not a valid region name")]
    [InlineData("eu us ap", "", Any, 6, "", "1 to 5 voting replicas")]
    [InlineData("eu us ap", "eu,us", Zone, 0, "", "only one leader region")]
    public void A_policy_that_cannot_be_met_is_refused(string nodes, string leaders, SurvivalGoal survive, int replicas,
        string readers, string reason) =>
        Assert.Contains(reason, new PlacedMap(nodes).Place(Policy(leaders, survive, replicas, readers)));

    [Fact]
    public void Policies_require_cluster_version_4()
    {
        var cluster = new PlacedMap("eu us ap");
        cluster.Map = cluster.Map.Next(clusterVersion: 3);
        Assert.NotNull(ClusterMapChanges.Apply(cluster.Map, new() { PlaceKeyspace = new() { Id = 1 } }).Refusal);
    }

    [Fact]
    public void Pinned_keyspaces_decide_for_their_group_and_cannot_disagree()
    {
        var cluster = new PlacedMap("eu us ap", groups: 1);
        Assert.Null(cluster.Place(Policy("eu", replicas: 1), KeyspaceId.System));
        Assert.Equal("eu", cluster.LayoutOf(KeyspaceId.System));
        Assert.Equal("ap eu us", cluster.LayoutOf(KeyspaceId.Default));
        Assert.Contains("cannot leave their common group", cluster.Place(Policy("us"), KeyspaceId.Etcd));
    }

    [Fact]
    public void Locks_cannot_be_placed_below_the_survival_goal_of_a_keyspace()
    {
        var cluster = new PlacedMap("eu eu eu us ap", groups: 1);
        Assert.Contains("shares its group with 'system'", cluster.Place(Policy("", replicas: 1), KeyspaceId.Etcd));
        Assert.Null(cluster.Place(Policy("eu", Zone), KeyspaceId.System));
        Assert.Contains("its locks and leases would not", cluster.Place(Policy("eu", Region)));
        Assert.Null(cluster.Place(PlacementPolicy.None, KeyspaceId.System));
        Assert.Null(cluster.Place(Policy("eu", Region)));
        Assert.Equal("ap eu us", cluster.LayoutOf(KeyspaceId.System));
        Assert.Contains("its locks and leases would not", cluster.Place(Policy("eu", Zone), KeyspaceId.System));
    }

    [Fact]
    public void Locks_get_the_strongest_survival_goal_if_groups_have_one_replica_by_default()
    {
        var cluster = new PlacedMap("eu us ap");
        Assert.Null(cluster.Request(new() { ReplicasPerGroup = 1 }));
        Assert.Null(cluster.Place(Policy("eu", Region)));
        Assert.Equal("ap eu us", cluster.LayoutOf(KeyspaceId.System));
    }

    [Fact]
    public void Repeated_changes_reuse_groups_and_ranges_stay_among_groups_with_their_policy()
    {
        var cluster = new PlacedMap("eu us ap", groups: 1);
        foreach (var region in new[] { "eu", "us", "ap", "eu" }) Assert.Null(cluster.Place(Policy(region)));
        Assert.Equal(3, cluster.Map.Groups.Count);
        var range = cluster.Map.Resolve(KeyspaceId.Default, default)!;
        Assert.Contains("does not have the placement policy", cluster.Request(new()
        {
            BeginHandOff = new() { Route = new() { RangeId = range.Id.Value, Epoch = range.Epoch }, TargetGroup = 1 },
        }));
    }

    [Fact]
    public void A_drain_keeps_the_policy_or_is_refused()
    {
        var cluster = new PlacedMap("eu eu us us ap sa sa");
        Assert.Null(cluster.Place(Policy("ap", Region, readers: "sa")));
        Assert.Contains("depends on node 5", cluster.Drain(5));
        foreach (var node in new ulong[] { 1, 3, 6 })
        {
            Assert.Null(cluster.Drain(node));
            Assert.Equal("ap eu us +sa", cluster.LayoutOf(KeyspaceId.Default));
            Assert.DoesNotContain(cluster.Map.Groups.Skip(1).SelectMany(g => g.Replicas), r => r.Node.Value == node);
        }
        // Draining node 2 removes the voter in "eu". The read replica in "sa" is promoted to replace it.
        Assert.Null(cluster.Drain(2));
        Assert.Equal("ap sa us", cluster.LayoutOf(KeyspaceId.Default));
    }

    [Fact]
    public void A_drain_does_not_wait_for_a_policy_that_cannot_be_met()
    {
        var cluster = new PlacedMap("eu eu eu us us");
        Assert.Null(cluster.Place(Policy("eu", Zone)));
        Assert.Null(cluster.Request(new() { SetNodeLocation = new() { NodeId = 3, Region = "us", Zone = "z3" } }));
        Assert.Null(cluster.Drain(1));
        Assert.Equal("eu us us", cluster.LayoutOf(KeyspaceId.Default));
    }

    [Fact]
    public void A_group_keeps_its_policy_while_a_range_arrives()
    {
        var cluster = new PlacedMap("eu us ap");
        Change(new() { CreateKeyspace = new() { Name = "orders" } });
        var orders = cluster.Map.Resolve(cluster.Map.FindKeyspace("orders")!.Id, default)!;
        var target = cluster.Map.Groups.Skip(1).First(group =>
            cluster.Map.Ranges.All(range => range.Group != group.Id || range.Keyspace == KeyspaceId.Default)).Id;
        Change(new()
        {
            BeginHandOff = new()
            {
                Route = new() { RangeId = orders.Id.Value, Epoch = orders.Epoch }, TargetGroup = target.Value,
            },
        });
        Change(new() { PlaceKeyspace = new() { Id = KeyspaceId.Default.Value, Placement = new() { Replicas = 1 } } });
        while (cluster.Map.Policies.Next(static _ => true, static _ => false) is { } next) Change(next);
        Assert.True(cluster.Map.Find(target)!.Placement.IsNone);

        cluster.Settle();
        Assert.Null(cluster.Violation);
        Assert.Equal("ap eu us", cluster.LayoutOf(orders.Keyspace));

        void Change(ChangeClusterMap change) => cluster.Map = ClusterMapChanges.Apply(cluster.Map, change).Map!;
    }

    [Fact]
    public void A_dead_node_is_replaced_outside_the_policy_until_it_returns()
    {
        var cluster = new PlacedMap("eu eu us ap");
        Assert.Null(cluster.Place(Policy("eu", Region)));
        cluster.Dead.Add(4);
        cluster.Settle();
        Assert.Contains("has 2 of 3 voters in the region 'eu'", cluster.Violation);
        cluster.Dead.Clear();
        cluster.Settle();
        Assert.Null(cluster.Violation);
    }

    [Fact]
    public void A_replaced_node_gets_its_read_replicas_back()
    {
        var cluster = new PlacedMap("eu eu eu us");
        Assert.Null(cluster.Place(Policy("eu", Zone, readers: "us")));
        Assert.Null(cluster.Request(
            new() { ReplaceNode = new() { NodeId = 4, Incarnation = ByteString.CopyFromUtf8("new") } }));
        Assert.Equal("eu eu eu +us", cluster.LayoutOf(KeyspaceId.Default));
        Assert.DoesNotContain(cluster.Map.Groups.SelectMany(group => group.Replicas), cluster.Map.IsLost);
    }

    [Fact]
    public void A_node_that_changes_its_region_causes_a_violation()
    {
        var cluster = new PlacedMap("eu us ap");
        Assert.Null(cluster.Place(Policy("eu", Region)));
        Assert.Null(cluster.Request(new() { SetNodeLocation = new() { NodeId = 3, Region = "us" } }));
        Assert.Contains("(found: 1 in eu, 2 in us)", cluster.Violation);
    }

    [Fact]
    public void Scaling_out_adds_groups_with_the_policy_and_spreads_them_over_its_nodes()
    {
        var cluster = new PlacedMap("eu eu eu eu eu eu us us");
        Assert.Null(cluster.Place(Policy("eu", Zone)));
        Assert.Null(cluster.Request(new() { SetBalancing = (uint)BalancingMode.On }));
        var pool = cluster.Map.Groups.Where(group => !group.Placement.IsNone).ToList();
        Assert.Equal(6 * NewGroupPlanner.ReplicasPerNode / 3, pool.Count);
        Assert.All(pool, group => Assert.Equal("eu eu eu", cluster.LayoutOf(group.Id)));
    }

    [Fact]
    public void Changed_policies_reuse_the_empty_groups_that_balancing_has_added()
    {
        var cluster = new PlacedMap("eu eu eu us ap");
        Assert.Null(cluster.Request(new() { CreateKeyspace = new() { Name = "orders" } }));
        Assert.Null(cluster.Request(new() { SetBalancing = (uint)BalancingMode.On }));
        var orders = cluster.Map.FindKeyspace("orders")!.Id;
        Assert.Null(cluster.Place(Policy("eu", Region), orders));
        var groups = cluster.Map.Groups.Count;
        foreach (var region in new[] { "us", "ap", "eu" }) Assert.Null(cluster.Place(Policy(region, Region), orders));
        Assert.Equal(groups, cluster.Map.Groups.Count);
    }

    internal static PlacementPolicy Policy(string leaders, SurvivalGoal survive = Any, int replicas = 0,
        string readers = "") => new()
    {
        LeaderRegions = leaders.Split(',', StringSplitOptions.RemoveEmptyEntries), Survive = survive,
        Replicas = replicas, ReadRegions = [.. readers.Split(',', StringSplitOptions.RemoveEmptyEntries).Order()],
    };
}
