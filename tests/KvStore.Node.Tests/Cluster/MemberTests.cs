using KvStore.Node.Calls;
using KvStore.Node.Consensus;
using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Tests;

namespace KvStore.Node.Tests.Cluster;

/// <summary>Replicas that move between the nodes of a running cluster.</summary>
public class MemberTests
{
    private static readonly GroupId Group = new(1);
    private static readonly TimeSpan MoveTime = TimeSpan.FromSeconds(30);

    [Fact]
    public void A_replica_moves_to_another_node_and_leaves_nothing_behind()
    {
        using var cluster = Started(seed: 1);
        for (var i = 0; i < 20; i++) cluster.Put($"k{i}", $"{i}");
        var (gone, to) = Move(cluster, ofLeader: false);

        Assert.DoesNotContain(cluster.Map.Find(Group)!.Replicas, replica => replica.Node == gone.Node);
        Assert.Contains(
            cluster.Map.Find(Group)!.Replicas, replica =>
            replica is { Kind: ReplicaKind.Voter, Joins: true } && replica.Node == to);
        var left = cluster.Nodes.Single(node => node.Id == gone.Node);
        cluster.RunUntil(() => !left.Disk.DirectoryExists($"/data/{left.Id}/groups/{Group}"), MoveTime);
        left.Crash();
        left.Start();
        cluster.WaitUntilReady();
        cluster.RunFor(TimeSpan.FromSeconds(2));
        Assert.DoesNotContain(left.Node.Status().Replicas, replica => replica.Group == Group);
        for (var i = 0; i < 20; i++) Assert.Equal($"{i}", cluster.Get($"k{i}"));
    }

    /// <summary>A node of the previous release would stop as soon as the version rose.</summary>
    [Fact]
    public void The_version_does_not_rise_while_a_node_of_the_previous_release_is_in_the_cluster()
    {
        using var cluster = new VirtualCluster(7);
        var isOld = true;
        cluster.Network.Filter = (from, _, frame) =>
        {
            if (!isOld || from != new NodeId(3)) return true;

            frame.ClusterVersion = ClusterVersions.Minimum;
            foreach (var message in frame.Messages) message.ClusterVersion = ClusterVersions.Minimum;
            return true;
        };
        foreach (var node in cluster.Nodes) node.Start();
        cluster.WaitUntilReady();
        cluster.RunFor(TimeSpan.FromSeconds(1));
        Assert.Equal(new NodeId(1), cluster.WaitForLeaderOf(GroupId.Meta).Id);
        var raise = new ChangeClusterMap { RaiseClusterVersion = ClusterVersions.Newest };
        Assert.Equal($"node 3 supports only cluster version {ClusterVersions.Minimum}: upgrade that node first",
            Refusal(cluster, raise));
        Assert.Equal(
            $"cluster version 99 is not supported; the newest supported version is {ClusterVersions.Newest}",
            Refusal(cluster, new ChangeClusterMap { RaiseClusterVersion = 99 }));

        isOld = false;
        cluster.RunFor(TimeSpan.FromSeconds(1));
        cluster.Nodes[2].Kill();
        cluster.RunFor(TimeSpan.FromSeconds(2));
        Assert.Equal("node 3 does not respond and might restart with an earlier release: start it first",
            Refusal(cluster, raise));
        cluster.Nodes[2].Start();
        cluster.WaitUntilReady();
        Change(cluster, raise);
        Assert.Equal(ClusterVersions.Newest, cluster.Map.ClusterVersion);
    }

    [Fact]
    public void A_leader_that_moves_hands_over_first()
    {
        using var cluster = Started(seed: 2);
        cluster.Put("k", "1");
        var (gone, _) = Move(cluster, ofLeader: true);
        Assert.NotEqual(gone.Node, cluster.WaitForLeaderOf(Group).Id);
        Assert.Equal("1", cluster.Get("k"));
    }

    [Fact]
    public void A_replica_comes_back_to_a_node_under_another_id()
    {
        using var cluster = Started(seed: 3);
        var (gone, to) = Move(cluster, ofLeader: false);
        var moved = cluster.Map.Find(Group)!.Replicas.Single(replica => replica.Node == to);
        Wish(cluster, moved.Id, gone.Node);
        var back = cluster.Map.Find(Group)!.Replicas.Single(replica => replica.Node == gone.Node);
        Assert.True(back.Id > moved.Id);
        cluster.WaitUntilReady();
    }

    [Fact]
    public void What_comes_late_for_a_removed_replica_is_answered()
    {
        using var cluster = Started(seed: 3);
        var (node, started) = (cluster.WaitForLeaderOf(Group), new StartedReplicas());
        cluster.Observe = _ => started;
        node.Kill();
        node.Start();
        cluster.WaitUntilReady();
        var replica = started.Single(each => each.Group == Group);
        Wish(cluster, replica.Id, Free(cluster));
        cluster.RunFor(TimeSpan.FromSeconds(1));
        NodeError? answer = null;
        replica.Loop.Post(LoopInput.Propose(replica,
            new GroupProposal(new GroupCommand(), node.Clock.Now + MoveTime, (_, _, error) => answer = error)));
        cluster.RunFor(TimeSpan.FromSeconds(1));
        Assert.False(answer?.OutcomeUnknown);
    }

    [Fact]
    public void A_replica_of_a_dead_node_is_replaced()
    {
        using var cluster = Started(seed: 4);
        cluster.Put("k", "1");
        var dead = cluster.Map.Find(Group)!.Replicas.First(
            replica => replica.Node != cluster.WaitForLeaderOf(Group).Id);
        cluster.Nodes.Single(node => node.Id == dead.Node).Crash();
        Wish(cluster, dead.Id, Free(cluster));
        Assert.Equal(
            3, cluster.Map.Find(Group)!.Replicas.Count(replica => cluster.Up.Any(node => node.Id == replica.Node)));
        Assert.Equal("1", cluster.Get("k"));
    }

    [Fact]
    public void A_node_that_nobody_hears_of_for_long_is_replaced_by_itself()
    {
        using var cluster = Started(seed: 6, TimeSpan.FromSeconds(30));
        cluster.Put("k", "1");
        var silent = cluster.Map.Find(Group)!.Replicas[0].Node;
        cluster.Nodes.Single(node => node.Id == silent).Crash();
        cluster.RunFor(TimeSpan.FromSeconds(25));
        Assert.Contains(cluster.Map.Find(Group)!.Replicas, replica => replica.Node == silent);
        cluster.RunUntil(() => cluster.Map.Find(Group) is { Wanted.Count: 0 } group && group.Replicas.Count == 3
            && group.Replicas.All(replica => replica.Node != silent), MoveTime, () => Describe(cluster));
        Assert.Equal("1", cluster.Get("k"));
    }

    /// <summary>
    /// Cancelling the move frees the group for another move, and the dead node can be a target again after it returns.
    /// </summary>
    [Theory]
    [InlineData(0), InlineData(60), InlineData(100)]
    public void A_move_to_a_node_that_dies_is_taken_back(int millisecondsBefore)
    {
        using var cluster = Started(seed: 20 + (ulong)millisecondsBefore);
        cluster.Put("k", "1");
        var before = cluster.Map.Find(Group)!.Replicas;
        var target = cluster.Nodes.Single(node => node.Id == Free(cluster));
        if (millisecondsBefore == 0) target.Crash();
        Change(cluster, MoveTo(before[0].Id, target.Id));
        cluster.RunFor(TimeSpan.FromMilliseconds(millisecondsBefore));
        if (target.IsUp) target.Crash();
        WaitUntilSettled(cluster);
        Assert.Equal(before.Select(replica => replica.Id), cluster.Map.Find(Group)!.Replicas.Select(each => each.Id));

        target.Start();
        cluster.WaitUntilReady();
        cluster.RunUntil(
            () => target.Node.Status().Replicas.All(replica => replica.Group != Group), MoveTime, () =>
            Describe(cluster));
        Wish(cluster, before[0].Id, target.Id);
        Assert.Contains(cluster.Map.Find(Group)!.Replicas, replica => replica.Node == target.Id);
        Assert.Equal("1", cluster.Get("k"));
    }

    /// <summary>
    /// A move adds a replica to the Raft group, but the cluster map never records that replica. The move is then
    /// cancelled and the nodes restart, so no node knows where the new replica is.
    /// </summary>
    [Fact]
    public void A_member_whose_node_nobody_knows_any_more_goes()
    {
        using var cluster = Started(seed: 9);
        var target = cluster.Nodes.Single(node => node.Id == Free(cluster));
        var before = cluster.Map.Find(Group)!.Replicas;
        var spare = cluster.Nodes.Single(node => node != target && before.All(replica => replica.Node != node.Id));
        cluster.WaitForLeaderOf(GroupId.Meta).Node.TransferLeadership(GroupId.Meta, spare.Id);
        cluster.RunUntil(() => spare.Node.Leads(GroupId.Meta), MoveTime);
        cluster.Network.Filter = (_, _, frame) =>
            frame.Calls.All(call => call.Command.ChangeClusterMap?.CopyReplicas is null);
        Change(cluster, MoveTo(before[2].Id, target.Id));
        cluster.RunFor(TimeSpan.FromSeconds(3));
        target.Crash();
        Change(cluster,
            new() { TakeMoveBack = new() { GroupId = Group.Value, ReplicaId = cluster.Map.LastReplica.Value } });
        cluster.RunFor(TimeSpan.FromSeconds(1));
        foreach (var node in cluster.Up.ToList())
        {
            node.Kill();
            node.Start();
        }
        cluster.Network.Filter = null;
        cluster.RunUntil(() => cluster.Map.Find(Group) is { Wanted.Count: 0, Replicas.Count: 3 } group
            && !group.Replicas.Contains(before[2]), MoveTime, () => Describe(cluster));
    }

    /// <summary>
    /// If a new replica crashed after installing a snapshot but before storing a Raft term, the restarted node would
    /// conclude that the replica had lost its record of votes.
    /// </summary>
    [Fact]
    public void A_new_replica_installs_no_snapshot_before_it_has_stored_a_term()
    {
        using var cluster = Started(seed: 8);
        var target = cluster.MachineOf(Free(cluster));
        var (held, offered) = (cluster.Map.Find(Group)!.Replicas, false);
        cluster.Network.Filter = (_, to, frame) =>
        {
            offered |= frame.Chunks.Count > 0;
            return to != target.Id || frame.Messages.All(message => message.GroupId != Group.Value);
        };
        Change(cluster, MoveTo(held[2].Id, target.Id));
        cluster.RunFor(TimeSpan.FromMilliseconds(200));
        target.Workers.Stalled = "wal";
        for (var i = 0; i < 30; i++) cluster.Put("k", new string('x', 2000));
        cluster.RunFor(TimeSpan.FromSeconds(2));
        Assert.True(offered);
        target.Kill();
        target.Start();
        Assert.Null(cluster.StatusOf(target, Group).StoppedReason);
    }

    [Fact]
    public void A_snapshot_that_is_complete_while_its_replica_is_removed_is_dropped_once()
    {
        using var cluster =
            VirtualCluster.Started(8, nodes: 4, options => options with { DataGroups = 1, ApplyWorkers = 2 });
        var target = cluster.MachineOf(Free(cluster));
        cluster.Network.Filter = (_, _, frame) => frame.Chunks.Count == 0;
        Change(cluster, MoveTo(cluster.Map.Find(Group)!.Replicas[2].Id, target.Id));
        cluster.RunFor(TimeSpan.FromSeconds(1));
        target.Workers.Stalled = "apply-1";
        Change(cluster,
            new() { TakeMoveBack = new() { GroupId = Group.Value, ReplicaId = cluster.Map.LastReplica.Value } });
        cluster.RunFor(TimeSpan.FromSeconds(1));
        cluster.Network.Filter = null;
        cluster.RunFor(TimeSpan.FromSeconds(1));
        target.Workers.Stalled = null;
        cluster.RunFor(TimeSpan.FromSeconds(1));
        Assert.Null(target.Node.Failure);
        Assert.False(target.Disk.DirectoryExists($"/data/{target.Id}/groups/{Group}"));
    }

    /// <summary>
    /// The new replica never learns that it is a member: its snapshot is older than the log entry that added it, and
    /// the test withholds all later entries from it.
    /// </summary>
    [Fact]
    public void A_replica_that_never_heard_of_its_membership_gets_no_vote_and_goes_with_its_move()
    {
        using var cluster = Started(seed: 8);
        cluster.RunFor(TimeSpan.FromSeconds(2));
        var (leader, target) = (cluster.WaitForLeaderOf(Group), cluster.Nodes.Single(node => node.Id == Free(cluster)));
        cluster.Network.Filter = (_, to, frame) => (to != target.Id) == Held() is { Applied.Value: > 0 }
            || frame.Messages.All(message => message.GroupId != Group.Value || message.Entries.Count == 0);
        var follower = cluster.Map.Find(Group)!.Replicas.First(replica => replica.Node != leader.Id);
        Change(cluster, MoveTo(follower.Id, target.Id));
        cluster.RunFor(TimeSpan.FromSeconds(3));
        var coming = cluster.Map.Find(Group)!.Replicas.Single(replica => replica.Node == target.Id);
        Assert.Equal(ReplicaKind.Learner, coming.Kind);
        Change(cluster, new() { TakeMoveBack = new() { GroupId = Group.Value, ReplicaId = coming.Id.Value } });
        cluster.RunUntil(() => Held() is null, MoveTime, () => Describe(cluster));

        ReplicaStatus? Held() => target.Node.Status().Replicas.FirstOrDefault(replica => replica.Group == Group);
    }

    [Fact]
    public void A_node_that_leaves_gets_empty_and_is_taken_out_of_the_map()
    {
        using var cluster = Started(seed: 5);
        cluster.Put("k", "1");
        var leaving = cluster.WaitForLeaderOf(Group);
        Change(cluster,
            new ChangeClusterMap { SetNodeState = new SetNodeState { NodeId = leaving.Id.Value,
            State = (uint)NodeState.Leaving } });
        cluster.RunUntil(
            () => cluster.Up.All(node => node == leaving || node.Node.Map!.Find(leaving.Id) is null), MoveTime * 2,
            () => Describe(cluster));
        cluster.RunUntil(
            () => !leaving.Node.Status().Replicas.Any(), MoveTime, () =>
            string.Join("; ", leaving.Node.Status().Replicas));
        leaving.Crash();
        // The configuration of the remaining nodes still lists the removed node as an initial member.
        foreach (var node in cluster.Up.ToList())
        {
            node.Crash();
            node.Start();
            cluster.WaitUntilReady();
        }
        Assert.Equal("1", cluster.Get("k"));
        Assert.Equal(4, cluster.Map.Find(GroupId.Meta)!.Replicas.Count);
    }

    /// <summary>
    /// One node dies while another is being drained. The live replicas stay until the dead replica has been replaced.
    /// </summary>
    [Fact]
    public void Nobody_who_lives_leaves_while_another_one_is_silent()
    {
        using var cluster = Started(seed: 6);
        var leader = cluster.WaitForLeaderOf(Group).Id;
        var others = cluster.Map.Find(Group)!.Replicas.Where(replica => replica.Node != leader).ToList();
        var to = Free(cluster);
        cluster.Nodes.Single(node => node.Id == others[1].Node).Crash();
        cluster.RunFor(TimeSpan.FromSeconds(2));
        Change(cluster,
            new ChangeClusterMap { MoveReplica = new MoveReplica { GroupId = Group.Value, FromReplica = others[0]
            .Id.Value, ToNode = to.Value } });
        cluster.RunUntil(
            () => cluster.Map.Find(Group)!.Replicas.Count(replica => replica.Kind == ReplicaKind.Voter) == 4, MoveTime,
            () => Describe(cluster));
        // Transfer leadership, and for 400 ms drop the heartbeat responses of the replica that is being moved. The new
        // leader must not treat that replica as dead and remove it before it has had time to respond.
        cluster.WaitForLeaderOf(Group).Node.TransferLeadership(Group, to);
        cluster.Network.Filter = (from, _, frame) => from != others[0].Node
            || frame.Messages.All(message => (MessageKind)message.Kind != MessageKind.HeartbeatResponse);
        cluster.RunFor(TimeSpan.FromMilliseconds(400));
        Assert.Equal(to, cluster.WaitForLeaderOf(Group).Id);
        cluster.Network.Filter = null;
        cluster.RunFor(TimeSpan.FromSeconds(5));
        Assert.Contains(cluster.Map.Find(Group)!.Replicas, replica => replica.Id == others[0].Id);

        Wish(cluster, others[1].Id, Free(cluster));
        Assert.Equal(
            3, cluster.Map.Find(Group)!.Replicas.Count(replica => cluster.Up.Any(node => node.Id == replica.Node)));
    }

    /// <summary>Any node may crash at any point of any step. Every move must still finish without data loss.</summary>
    [Theory]
    [InlineData(100)]
    [InlineData(200)]
    [InlineData(300)]
    public void Moves_go_on_after_crashes(ulong first)
    {
        for (var seed = first; seed < first + (ulong)TestSize.Of(1, 5); seed++)
        {
            using var cluster = Started(seed);
            for (var round = 0; round < 5; round++)
            {
                cluster.PutUntilAcknowledged($"k{round}", $"{round}");
                var replicas = cluster.Map.Find(Group)!.Replicas;
                Change(cluster,
                    new ChangeClusterMap { MoveReplica = new MoveReplica { GroupId = Group.Value,
                    FromReplica = replicas[cluster.Random.Next(replicas.Count)].Id.Value, ToNode = Free(cluster)
                    .Value } });
                for (var crashes = 0; crashes < 3; crashes++)
                {
                    cluster.RunFor(TimeSpan.FromMilliseconds(cluster.Random.Next(700)));
                    var node = cluster.Nodes[cluster.Random.Next(cluster.Nodes.Count)];
                    node.Crash();
                    cluster.RunFor(TimeSpan.FromMilliseconds(cluster.Random.Next(700)));
                    node.Start();
                }
                WaitUntilSettled(cluster);
            }
            for (var round = 0; round < 5; round++)
                Assert.Equal($"{round}", cluster.Get($"k{round}", ReadConsistency.Quorum));
            Assert.All(cluster.Nodes, node => Assert.Null(node.Node.Failure));
        }
    }

    private static VirtualCluster Started(ulong seed, TimeSpan? replaceAfter = null)
    {
        var cluster =
            VirtualCluster.Started(
            seed, nodes: 5, options =>
            options with { DataGroups = 1, CheckpointLogBytes = 4 << 10, FollowerLagBytesMax = 8 << 10,
                ReplaceSilentAfter = replaceAfter ?? options.ReplaceSilentAfter });
        Assert.Equal(ClusterVersions.Newest, cluster.Map.ClusterVersion);
        return cluster;
    }

    private static NodeId Free(VirtualCluster cluster) =>
        cluster.Up.First(node => cluster.Map.Find(Group)!.Replicas.All(replica => replica.Node != node.Id)).Id;

    private static (ReplicaDescriptor Gone, NodeId To) Move(VirtualCluster cluster, bool ofLeader)
    {
        var leader = cluster.WaitForLeaderOf(Group).Id;
        var (gone, to) =
            (cluster.Map.Find(Group)!.Replicas.First(replica => replica.Node == leader == ofLeader), Free(cluster));
        Wish(cluster, gone.Id, to);
        return (gone, to);
    }

    private static void Wish(VirtualCluster cluster, ReplicaId from, NodeId to)
    {
        Change(cluster, MoveTo(from, to));
        WaitUntilSettled(cluster);
    }

    internal static ChangeClusterMap MoveTo(ReplicaId from, NodeId to) =>
        new() { MoveReplica = new MoveReplica { GroupId = Group.Value, FromReplica = from.Value, ToNode = to.Value } };

    private static void WaitUntilSettled(VirtualCluster cluster) =>
        cluster.RunUntil(
            () => cluster.Up.All(
            node => node.Node.Map is { } map && map.Find(Group) is { Wanted.Count: 0 } group
            && group.Replicas.All(replica => replica.Kind == ReplicaKind.Voter)
            && map.Revision == cluster.Up.Max(other => other.Node.Map?.Revision ?? 0)), MoveTime, () =>
            Describe(cluster));

    private static string Describe(VirtualCluster cluster) =>
        string.Join("\n",
        cluster.Up.SelectMany(
        node => node.Node.Status().Replicas.Where(replica => replica.Group == Group)
        .Select(replica => $"node {node.Id}: {replica}")))
        + "\nwanted " + string.Join(", ", cluster.Map.Find(Group)!.Wanted);

    private static string Refusal(VirtualCluster cluster, ChangeClusterMap change) =>
        Assert.Throws<NodeException>(() => Change(cluster, change)).Message;

    internal static void Change(VirtualCluster cluster, ChangeClusterMap change)
    {
        var before = cluster.Map.Revision;
        var done = new TaskCompletionSource<CommandResult>();
        cluster.Up.First()
            .Node.Writes.Propose(
            GroupId.Meta, new GroupCommand { ChangeClusterMap = change }, cluster.Up.First()
            .Clock.Now + TimeSpan.FromSeconds(20), CallRetry.UntilAnswered, (_, result, error) =>
        {
            if (error is null) done.SetResult(result);
            else done.SetException(new NodeException(error));
        });
        var answer = cluster.Run(done.Task);
        Assert.True(answer.Status == CommandStatus.Ok,
            answer.Response is { } why ? System.Text.Encoding.UTF8.GetString(why) : $"{answer.Status}");
        cluster.RunUntil(() => cluster.Map.Revision > before, TimeSpan.FromSeconds(10));
    }

    private sealed class StartedReplicas : List<GroupReplica>, IReplicaObserver
    {
        void IReplicaObserver.Started(GroupReplica replica, RaftInitialState start) => Add(replica);
        public void Logged(GroupReplica replica, IReadOnlyList<Entry> entries) { }
        public void Reset(GroupReplica replica, LogIndex index, Term term) { }
        public void Applied(GroupReplica replica, Entry entry, ulong hash) { }
        public void Switched(GroupReplica replica, LogIndex applied, ulong hash) { }
    }
}
