using KvStore.Raft;
using KvStore.StateMachine.Placement;
using KvStore.Storage.Engine;

namespace KvStore.Node.Tests.Cluster;

public class BootstrapSettingsCheckTests
{
    [Fact]
    public void Three_founders_elect_make_the_map_and_serve()
    {
        using var cluster = VirtualCluster.Started(1);
        Assert.All(cluster.Nodes, node => Assert.Equal(cluster.Map.Revision, node.Node.Map!.Revision));
        Assert.All(cluster.Map.Groups, group => Assert.NotNull(cluster.LeaderOf(group.Id)));
        cluster.Put("apple", "red");
        cluster.Put("zebra", "striped");
        Assert.Equal("red", cluster.Get("apple"));
        Assert.Equal("striped", cluster.Get("zebra"));
        Assert.Null(cluster.Get("pear"));
    }

    [Fact]
    public void A_single_node_needs_nobody()
    {
        using var cluster = VirtualCluster.Started(2, nodes: 1);
        cluster.Put("apple", "red");
        Assert.Equal("red", cluster.Get("apple"));
    }

    [Fact]
    public void Lone_nodes_with_equal_settings_get_their_own_cluster_ids_and_keep_them()
    {
        Assert.NotEqual(ClusterIdOf(seed: 1), ClusterIdOf(seed: 2));

        static byte[] ClusterIdOf(ulong seed)
        {
            using var cluster = new VirtualCluster(seed, 1);
            var node = cluster.Nodes[0];
            node.Configure = options => options with { NeedsUniqueClusterId = true };
            node.Start();
            var id = node.Node.ClusterId.ToArray();

            // The first restart precedes the first cluster map.
            for (var restart = 0; restart < 2; restart++)
            {
                node.Kill();
                node.Start();
                cluster.WaitUntilReady();
                Assert.Equal(id, cluster.Map.ClusterId.ToArray());
            }
            return id;
        }
    }

    [Fact]
    public void A_first_start_takes_less_than_three_seconds()
    {
        using var cluster = new VirtualCluster(3);
        var begin = cluster.Clock.Now;
        foreach (var node in cluster.Nodes) node.Start();
        cluster.WaitUntilReady();
        Assert.InRange(cluster.Clock.Now - begin, TimeSpan.Zero, TimeSpan.FromSeconds(3));
    }

    [Theory]
    [MemberData(nameof(Seeds))]
    public void Groups_are_led_by_their_lowest_replica_even_if_its_node_comes_last(ulong seed)
    {
        using var cluster = new VirtualCluster(seed);
        cluster.Nodes[1].Start();
        cluster.Nodes[2].Start();
        cluster.RunFor(TimeSpan.FromMilliseconds(150));
        cluster.Nodes[0].Start();
        cluster.WaitUntilReady();
        Assert.All(cluster.Map.Groups,
            group => Assert.Equal(group.Replicas.MinBy(replica => replica.Id.Value)!.Node,
                cluster.LeaderOf(group.Id)!.Id));
    }

    public static TheoryData<ulong> Seeds => new(Enumerable.Range(100, 20).Select(seed => (ulong)seed));

    [Fact]
    public void Founders_vote_for_nothing_before_all_have_met()
    {
        using var cluster = new VirtualCluster(4);
        cluster.Nodes[0].Start();
        cluster.Nodes[1].Start();
        cluster.RunFor(TimeSpan.FromSeconds(5));
        Assert.Equal("waiting for the initial members 3, which must acknowledge this node before it can vote",
            cluster.Nodes[0].Node.NotReadyReason);
        Assert.Empty(cluster.Nodes[0].Node.Status().Replicas);
        cluster.Nodes[2].Start();
        cluster.WaitUntilReady();
    }

    [Fact]
    public void A_wiped_node_is_heard_by_nobody_that_knew_it()
    {
        using var cluster = VirtualCluster.Started(6);
        cluster.Put("apple", "red");
        var (wiped, other) = (cluster.Nodes[2],
            cluster.LeaderOf(GroupId.Meta) == cluster.Nodes[0] ? cluster.Nodes[1] : cluster.Nodes[0]);
        wiped.Kill();
        wiped.Disk.DeleteDirectory(cluster.OptionsOf(wiped.Id).DataDirectory);
        wiped.Start();
        cluster.RunFor(TimeSpan.FromSeconds(3));
        Assert.NotNull(wiped.Node.NotReadyReason);
        other.Kill();
        cluster.RunFor(TimeSpan.FromSeconds(5));
        Assert.All(cluster.Nodes.Where(node => node.IsUp),
            node => Assert.False(node.Node.Leads(GroupId.Meta), "one of three and an empty node are no quorum"));
        other.Start();
        cluster.RunUntil(() => cluster.LeaderOf(GroupId.Meta) is not null && other.Node.NotReadyReason is null,
            TimeSpan.FromSeconds(30));
        Assert.Equal("red", cluster.Get("apple", ReadConsistency.Follower, other));
    }

    [Fact]
    public void A_directory_in_use_is_refused()
    {
        using var cluster = VirtualCluster.Started(5, nodes: 1);
        var refused = Assert.Throws<NodeStartException>(cluster.Nodes[0].Start);
        Assert.Contains("in use", refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_refused_start_closes_its_stores()
    {
        using var cluster = VirtualCluster.Started(5, nodes: 1);
        var (node, open) = (cluster.Nodes[0], new HashSet<IRecordStore>());
        cluster.Put("apple", "red");
        var group = cluster.RangeOf("apple").Group;
        node.Kill();
        node.Disk.DeleteDirectory($"/data/{node.Id}/groups/{group}");
        node.RecordStores = inner => new WrappedRecordStores(directory => new ListedStore(inner.Open(directory), open));

        Assert.Throws<NodeStartException>(node.Start);

        Assert.Empty(open);
    }

    [Fact]
    public void A_directory_of_another_node_or_cluster_is_refused()
    {
        using var cluster = VirtualCluster.Started(6);
        // At version 1, the set of nodes cannot have changed.
        cluster.StopAt(version: 1);
        var node = cluster.Nodes[0];
        node.Configure = options => options with { Token = "other", Founders = Moved(options.Founders) };
        Assert.Contains("another cluster", Assert.Throws<NodeStartException>(node.Start).Message,
            StringComparison.Ordinal);
        node.Configure = options => options with { Founders = [.. options.Founders.Take(1)] };
        Assert.Contains("the nodes 1, 2, 3, but 'founders' lists 1.",
            Assert.Throws<NodeStartException>(node.Start).Message, StringComparison.Ordinal);
        node.Configure = options => options with { Id = new NodeId(2) };
        Assert.Contains("belongs to node 1", Assert.Throws<NodeStartException>(node.Start).Message,
            StringComparison.Ordinal);
        node.Configure = null;
        foreach (var each in cluster.Nodes) each.Start();
        cluster.WaitUntilReady();
    }

    [Theory]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(5)]
    public void Nodes_that_have_run_alone_refuse_a_common_list_of_founders(int nodes)
    {
        using var cluster = new VirtualCluster(9, nodes);
        foreach (var node in cluster.Nodes)
        {
            node.Configure =
                options => options with { Founders = [options.Founders.Single(each => each.Id == node.Id)] };
            node.Start();
            cluster.RunUntil(() => node.Node.NotReadyReason is null, TimeSpan.FromSeconds(10));
            node.Kill();
            node.Configure = null;

            Assert.Matches("bootstrapped without the nodes.*--join.*empty the data directories",
                Assert.Throws<NodeStartException>(node.Start).Message);
        }
    }

    [Fact]
    public void A_list_of_founders_may_anticipate_new_nodes_but_cannot_merge_two_clusters()
    {
        using var cluster = VirtualCluster.Started(10);
        var node = cluster.Nodes[0];
        node.Crash();

        node.Configure = options => WithFounders(options, 4, 5, 6);
        Assert.Contains("without the nodes 4, 5, 6", Assert.Throws<NodeStartException>(node.Start).Message,
            StringComparison.Ordinal);
        node.Configure = options => WithFounders(options, 4, 5);
        node.Start();
        cluster.WaitUntilReady();

        static NodeOptions WithFounders(NodeOptions options, params ulong[] added) => options with
        {
            Founders = [.. options.Founders, .. added.Select(id => new InitialNode(new(id), $"n{id}:1", $"n{id}:2"))],
        };
    }

    [Fact]
    public void What_the_first_start_fixed_stays_whatever_the_configuration_says_later()
    {
        using var cluster = VirtualCluster.Started(6);
        cluster.Put("apple", "red");
        var (node, id) = (cluster.Nodes[0], cluster.Nodes[0].Node.ClusterId.ToArray());
        foreach (var configure in (Func<NodeOptions, NodeOptions>[])[options => options with { Token = "other" },
            options => options with { Founders = Moved(options.Founders) }, options => options with { DataGroups = 9 }])
        {
            node.Crash();
            node.Configure = configure;
            node.Start();
            cluster.WaitUntilReady();
            Assert.Equal(id, node.Node.ClusterId.ToArray());
            Assert.Equal(cluster.Nodes[1].Node.Map!.Groups.Count, node.Node.Map!.Groups.Count);
            Assert.Equal("red", cluster.Get("apple", ReadConsistency.Follower, node));
        }
    }

    [Fact]
    public void Record_memory_is_divided_by_the_replicas_in_the_map_whatever_the_settings_say()
    {
        using var cluster = VirtualCluster.Started(8);
        var node = cluster.Nodes[0];
        var made = node.Node.Map!.Groups.Count - 1;
        SharedStores? stores = null;
        node.RecordStores = inner => stores = new SharedStores(inner);
        node.Crash();
        node.Configure = options => options with { DataGroups = made + 5 };
        node.Start();
        Assert.Equal(made, stores!.SharedAmong);

        cluster.WaitUntilReady();
        NewGroupTests.AddGroup(cluster, 1, 2, 3);
        cluster.RunUntil(() => stores.SharedAmong == made + 1, TimeSpan.FromSeconds(10));
    }

    private sealed class SharedStores(IRecordStoreFactory inner) : IRecordStoreFactory
    {
        public int SharedAmong { get; private set; }

        public IRecordStore Open(string directory) => inner.Open(directory);

        public void ShareAmong(int stores) => SharedAmong = stores;
    }

    [Fact]
    public void Another_incarnation_of_a_known_node_is_refused()
    {
        using var cluster = VirtualCluster.Started(7);
        var (first, second) = (cluster.Nodes[0].Node, cluster.Nodes[1].Node);
        Assert.Null(first.Peers.Refuse(second.Id, second.ClusterId.Span, second.Identity.Incarnation.Span));
        Assert.Null(first.Peers.Refuse(second.Id, second.ClusterId.Span, second.Identity.Incarnation.Span));
        Assert.Equal("node 2 was wiped: kvctl node replace 2",
            first.Peers.Refuse(second.Id, second.ClusterId.Span, new byte[16]));
        cluster.Nodes[0].Crash();
        cluster.Nodes[0].Start();
        Assert.Equal("node 2 was wiped: kvctl node replace 2",
            cluster.Nodes[0].Node.Peers.Refuse(second.Id, second.ClusterId.Span, new byte[16]));
    }

    /// <summary>
    /// A leader briefly delays a new commit index, in order to send it with the next entry. The shortest heartbeat
    /// interval that the configuration allows, 1 ms, is shorter than that delay.
    /// </summary>
    [Fact]
    public void The_shortest_heartbeat_interval_that_can_be_set_works()
    {
        using var cluster = new VirtualCluster(1);
        foreach (var node in cluster.Nodes)
        {
            node.Configure = options => options with { HeartbeatInterval = TimeSpan.FromMilliseconds(1) };
            node.Start();
        }
        cluster.WaitUntilReady();
        cluster.Put("apple", "red");
        Assert.Equal("red", cluster.Get("apple"));
    }

    private static List<InitialNode> Moved(IReadOnlyList<InitialNode> founders) =>
        [.. founders.Select(founder => founder with { PeerAddress = $"moved-{founder.PeerAddress}" })];

    private sealed class ListedStore : ForwardingRecordStore
    {
        private readonly HashSet<IRecordStore> _open;

        public ListedStore(IRecordStore inner, HashSet<IRecordStore> open) : base(inner) => (_open = open).Add(this);

        public override void Dispose()
        {
            _open.Remove(this);
            base.Dispose();
        }
    }
}
