using System.Text;
using Google.Protobuf;
using KvStore.Node.Calls;
using KvStore.Node.Startup;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Tests.Cluster;

/// <summary>Nodes that join a running cluster.</summary>
public class JoinTests
{
    private static readonly TimeSpan JoinTime = TimeSpan.FromSeconds(30);

    [Fact]
    public void A_node_gets_a_place_the_map_and_a_voter_of_the_meta_group()
    {
        using var cluster = Started(1);
        cluster.Put("k", "1");
        var node = cluster.AddMachine();
        Assert.Equal(new NodeId(4), Join(cluster, node));
        node.Start();
        WaitUntilIn(cluster, node);
        Assert.Equal("1", cluster.Get("k"));

        // From now on, the node needs only its data directory to start.
        node.Crash();
        node.Start();
        WaitUntilIn(cluster, node);
    }

    /// <summary>The machine loses power and restarts at each step of the join.</summary>
    [Fact]
    public void A_node_that_crashes_while_it_joins_goes_on_with_the_same_id()
    {
        using var cluster = Started(2);
        var node = cluster.AddMachine();
        JoiningNodeDirectory.Open(Directory(node), node.Disk, seed: 1)!.Dispose();
        node.Disk.Crash(1);
        Assert.Contains("has not joined its cluster yet", Assert.Throws<NodeStartException>(node.Start).Message,
            StringComparison.Ordinal);
        node.Disk.Crash(2);
        var first = Ask(cluster, node, out _);
        node.Disk.Crash(3);
        Assert.Equal(first, Join(cluster, node));
        for (var i = 0; i < 10; i++)
        {
            node.Start();
            cluster.RunFor(TimeSpan.FromMilliseconds(10 * i));
            node.Crash();
        }
        node.Start();
        WaitUntilIn(cluster, node);
        Assert.Equal(4, cluster.Map.Nodes.Count);
    }

    [Fact]
    public void Replicas_move_to_a_node_that_joined()
    {
        using var cluster = Started(3);
        cluster.Put("k", "1");
        var node = cluster.AddMachine();
        Join(cluster, node);
        node.Start();
        WaitUntilIn(cluster, node);
        Change(cluster,
            new ChangeClusterMap
            {
                SetNodeState = new SetNodeState { NodeId = 1, State = (uint)NodeState.Leaving },
            });
        cluster.RunUntil(() => cluster.Up.Last().Node.Map!.Find(new NodeId(1)) is null, JoinTime * 2);
        Assert.All(cluster.Up.Last().Node.Map!.Groups,
            group => Assert.Contains(group.Replicas, replica => replica.Node == node.Id));
        Assert.Equal("1", cluster.Get("k"));
    }

    [Fact]
    public void A_wiped_founder_gets_its_place_back_with_new_replicas()
    {
        using var cluster = Started(4);
        cluster.Put("k", "1");
        var wiped = cluster.Nodes[2];
        var lost = cluster.Map.Groups.SelectMany(group => group.Replicas).Max(replica => replica.Id);
        wiped.Kill();
        wiped.Disk.DeleteDirectory(Directory(wiped));
        wiped.Start();
        cluster.RunFor(TimeSpan.FromSeconds(2));
        Assert.True(wiped.Node.Membership.AwaitsAdmission);
        Assert.Empty(wiped.Node.Status().Replicas);

        var incarnation = ByteString.CopyFrom(wiped.Node.Identity.Incarnation.Span);
        Assert.Equal("node 3 was wiped: kvctl node replace 3", Refusal(cluster, 3, incarnation));
        Assert.StartsWith("node 2 is alive,", Refusal(cluster, 2, incarnation), StringComparison.Ordinal);
        Change(cluster, new ChangeClusterMap { ReplaceNode = new() { NodeId = 3, Incarnation = incarnation } });
        cluster.RunUntil(() => wiped.Node.Status().Replicas.Any(), JoinTime);
        Assert.All(wiped.Node.Status().Replicas, replica => Assert.True(replica.Replica > lost));
        cluster.RunUntil(
            () => wiped.Node.Map is { } map && map.Groups.All(group => group.Wanted.Count == 0
                && group.Replicas.Count == 3 && group.Replicas.All(replica => replica.Kind == ReplicaKind.Voter)
                && group.Replicas.Any(replica => replica.Node == wiped.Id && replica.Id > lost)), JoinTime,
            () => string.Join("; ", wiped.Node.Status().Replicas));
        wiped.Crash();
        wiped.Start();
        cluster.WaitUntilReady();
        Assert.Equal("1", cluster.Get("k"));
    }

    /// <summary>
    /// A node that was down while a peer was replaced must accept the new peer. The replacement is recorded in the
    /// cluster map, and the new peer may be the only node that can send that map.
    /// </summary>
    [Fact]
    public void A_node_that_was_away_takes_who_has_got_a_place_meanwhile_and_never_the_earlier_directory()
    {
        using var cluster = Started(6);
        var (peers, old) = (cluster.Nodes[0].Node.Peers, cluster.Nodes[2].Node.Identity);
        var later = new byte[NodeIdentity.IncarnationBytes];
        Assert.NotNull(peers.Refuse(old.Node, old.ClusterId.Span, later));
        Assert.Null(peers.Refuse(old.Node, old.ClusterId.Span, later, new ReplicaId(6)));
        Assert.NotNull(peers.Refuse(old.Node, old.ClusterId.Span, old.Incarnation.Span));
    }

    [Theory]
    [InlineData(0, 0, 3)]
    [InlineData(1 << 20, 7, 11)]
    public void Replicas_are_copied_as_fast_as_the_limit_says(long limit, int secondsMin, int secondsMax)
    {
        using var cluster = VirtualCluster.Started(
            seed: 7, nodes: 1, options => options with { DataGroups = 2, CopyBytesPerSecondMax = limit });
        for (var i = 0; i < 128; i++) cluster.Put($"{"bjpv"[i % 4]}{i}", new string('x', 64 << 10));
        cluster.RunFor(TimeSpan.FromSeconds(2));
        var (node, began) = (cluster.AddMachine(), cluster.Clock.Now);
        Join(cluster, node);
        node.Start();
        cluster.RunUntil(() => node.Node.Status().Replicas.Sum(replica => replica.Keys) == 128, JoinTime);
        Assert.InRange((cluster.Clock.Now - began).TotalSeconds, secondsMin, secondsMax);
    }

    [Fact]
    public void Nodes_can_join_a_new_cluster_one_of_whose_founders_was_slow()
    {
        using var cluster = new VirtualCluster(8);
        cluster.Network.Filter = (from, _, frame) => from.Value != 3 || frame.Messages.Count == 0;
        foreach (var node in cluster.Nodes) node.Start();
        cluster.RunUntil(() => cluster.Nodes[0].Node.Map is not null, JoinTime);
        Assert.Equal(ClusterVersions.Newest, cluster.Nodes[0].Node.Map!.ClusterVersion);
    }

    [Fact]
    public void A_node_that_moved_tells_the_map_its_new_addresses()
    {
        using var cluster = Started(5);
        var moved = cluster.Nodes[1];
        moved.Crash();
        moved.Configure = options => options with
        {
            Founders = [.. options.Founders.Select(founder => founder.Id != moved.Id ? founder
                : founder with { ClientAddress = "two.test:7100", PeerAddress = "two.test:7200" })],
        };
        moved.Start();
        cluster.RunUntil(() => cluster.Up.All(node =>
            node.Node.Map?.Find(moved.Id) is { ClientAddress: "two.test:7100", PeerAddress: "two.test:7200" } known
            && node.Node.WithAddresses(known) == known), JoinTime);
        var other = cluster.Nodes[0];
        Assert.Equal(["two.test:7200", cluster.OptionsOf(other.Id).Founders[1].PeerAddress], other.Peers![moved.Id]);
    }

    private static string Refusal(VirtualCluster cluster, ulong node, ByteString incarnation) =>
        Assert.Throws<NodeException>(() => Change(cluster,
            new ChangeClusterMap { AddNode = new NodeRecord { NodeId = node, Incarnation = incarnation } })).Message;

    private static void WaitUntilIn(VirtualCluster cluster, VirtualNode node)
    {
        cluster.RunUntil(
            () => cluster.Up.All(each => each.Node.Map is { } map && map.Find(GroupId.Meta) is { Wanted.Count: 0 } meta
                && meta.Replicas.Any(replica => replica.Node == node.Id && replica.Kind == ReplicaKind.Voter)),
            JoinTime, () => string.Join("; ", node.Node.Status().Replicas));
        cluster.WaitUntilReady();
    }

    private static string Directory(VirtualNode node) => $"/data/{node.Id}";

    private static NodeId Join(VirtualCluster cluster, VirtualNode node)
    {
        var id = Ask(cluster, node, out var place);
        using var directory = JoiningNodeDirectory.Open(Directory(node), node.Disk, seed: 1)!;
        directory.Admit(cluster.Map.ClusterId, id, new ReplicaId(place.LostReplicaId));
        node.Configure = options => options with { Id = NodeId.None, Founders = [] };
        return id;
    }

    private static NodeId Ask(VirtualCluster cluster, VirtualNode node, out NodeRecord place)
    {
        using var directory = JoiningNodeDirectory.Open(Directory(node), node.Disk, seed: 1)!;
        var record = new NodeRecord
        {
            ClientAddress = $"10.0.0.{node.Id}:7100", PeerAddress = $"10.0.0.{node.Id}:7200",
            Incarnation = ByteString.CopyFrom(directory.Incarnation.Span),
        };
        place = NodeRecord.Parser.ParseFrom(Change(cluster, new ChangeClusterMap { AddNode = record }).Response);
        return new NodeId(place.NodeId);
    }

    private static VirtualCluster Started(ulong seed)
    {
        var cluster = VirtualCluster.Started(seed, configure: options => options with { DataGroups = 1 });
        cluster.RunFor(TimeSpan.FromSeconds(1));
        return cluster;
    }

    private static CommandResult Change(VirtualCluster cluster, ChangeClusterMap change)
    {
        var done = new TaskCompletionSource<CommandResult>();
        var asked = cluster.Up.First();
        asked.Node.Writes.Propose(GroupId.Meta, new GroupCommand { ChangeClusterMap = change },
            asked.Clock.Now + TimeSpan.FromSeconds(20), CallRetry.UntilAnswered, (_, result, error) =>
        {
            if (error is null) done.SetResult(result);
            else done.SetException(new NodeException(error));
        });
        var answer = cluster.Run(done.Task);
        Assert.True(answer.Status == CommandStatus.Ok,
            answer.Response is { } why ? Encoding.UTF8.GetString(why) : $"{answer.Status}");
        return answer;
    }
}
