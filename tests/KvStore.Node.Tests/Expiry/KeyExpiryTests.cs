using System.Text;
using KvStore.Node.Expiry;
using KvStore.Raft;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Tests.Expiry;

/// <summary>The expiry of keys with a TTL on a simulated cluster.</summary>
public sealed class KeyExpiryTests
{
    private const string Key = "a/key";

    /// <summary>The time allowed for a tick, a commit and the notification of followers.</summary>
    private static readonly TimeSpan Slack = TimeSpan.FromMilliseconds(150);

    private static readonly TimeSpan ElectionTimeoutMax = TimeSpan.FromSeconds(1);

    [Fact]
    public void A_key_in_an_idle_group_expires_on_time()
    {
        using var cluster = VirtualCluster.Started(seed: 1);
        var written = Put(cluster, seconds: 15);
        Assert.InRange(ExpiryOf(cluster) - written, TimeSpan.FromSeconds(15), TimeSpan.FromSeconds(15) + Slack);
    }

    [Fact]
    public void No_key_expires_early_when_leaders_crash()
    {
        using var cluster = VirtualCluster.Started(seed: 2);
        var ttl = TimeSpan.FromSeconds(3);
        for (var round = 0; round < 20; round++)
        {
            var written = Put(cluster, seconds: 3);
            cluster.RunFor(TimeSpan.FromMilliseconds(round * 150));
            var leader = cluster.WaitForLeaderOf(GroupOf(cluster));
            leader.Crash();
            Assert.InRange(ExpiryOf(cluster) - written, ttl, ttl + 2 * ElectionTimeoutMax + Slack);
            leader.Start();
            cluster.WaitUntilReady();
        }
        cluster.WaitUntilConverged(GroupOf(cluster));
    }

    [Fact]
    public void A_paused_leader_does_not_delete_a_key_that_was_extended_meanwhile()
    {
        using var cluster = VirtualCluster.Started(seed: 3);
        var group = GroupOf(cluster);
        Put(cluster, seconds: 4);
        var old = cluster.WaitForLeaderOf(group);
        old.Freeze(TimeSpan.FromSeconds(6));
        cluster.RunUntil(() => cluster.LeaderOf(group) is { } next && next != old, TimeSpan.FromSeconds(3));
        var extended = Put(cluster, seconds: 10);
        Assert.True(ExpiryOf(cluster) - extended >= TimeSpan.FromSeconds(10));
    }

    [Fact]
    public void A_power_cut_of_all_nodes_does_not_delay_expiry()
    {
        using var cluster = VirtualCluster.Started(seed: 4);
        var written = Put(cluster, seconds: 60);
        cluster.RunFor(TimeSpan.FromSeconds(45));
        foreach (var node in cluster.Nodes) node.Crash();
        foreach (var node in cluster.Nodes) node.Start();
        cluster.WaitUntilReady();
        Assert.InRange(ExpiryOf(cluster) - written, TimeSpan.FromSeconds(60), TimeSpan.FromSeconds(60.5));
    }

    [Fact]
    public void A_ttl_survives_a_snapshot_and_a_recovery_from_quorum_loss()
    {
        using var cluster = VirtualCluster.Started(seed: 5,
            configure: options => options with { CheckpointLogBytes = 2 << 10, FollowerLagBytesMax = 4 << 10 });
        var (group, survivor) = (GroupOf(cluster), cluster.Nodes[0]);
        cluster.RunFor(TimeSpan.FromSeconds(1));
        survivor.Crash();
        var written = Put(cluster, seconds: 30);
        for (var i = 0; i < 60; i++) cluster.PutUntilAcknowledged("a/filling", new string('x', 200));
        survivor.Start();
        cluster.WaitUntilReady();
        cluster.WaitUntilConverged(group);
        Assert.True(cluster.StatusOf(survivor, group).First.Value > 10, "the survivor received a snapshot");

        foreach (var node in cluster.Nodes.Skip(1)) node.Crash();
        cluster.RunUntil(() => survivor.Node.Status().Replicas.All(replica => replica.Leader == NodeId.None),
            TimeSpan.FromSeconds(10));
        var lost = new QuorumRecovery([new(2), new(3)], UnixTimeMilliseconds: 1_800_000_000_000);
        foreach (var each in cluster.Map.Groups.ToList())
            Assert.Null(cluster.Run(survivor.Node.TakeOverAsync(each.Id, lost)));
        Assert.InRange(ExpiryOf(cluster) - written, TimeSpan.FromSeconds(30), TimeSpan.FromSeconds(32));
    }

    [Fact]
    public void Other_writes_are_applied_between_the_batches_of_a_mass_expiry()
    {
        using var cluster = VirtualCluster.Started(seed: 6);
        var range = cluster.RangeOf(Key);
        var leader = cluster.WaitForLeaderOf(range.Group);
        const int Keys = 10 * ExpiryTasks.BatchKeys;
        cluster.Run(cluster.Propose(leader, range, [.. Enumerable.Range(0, Keys).Select(i => PutOf($"a/{i}", 1))]));
        var store = leader.Node.Reads.Applied(range.Group).Find(range.Id)!.Store;
        cluster.RunUntil(() => store.Keys < Keys, TimeSpan.FromSeconds(2));
        Assert.Equal(Keys - ExpiryTasks.BatchKeys, store.Keys);
        cluster.Put(Key, "written meanwhile");
        Assert.InRange(store.Keys, Keys - 3 * ExpiryTasks.BatchKeys, Keys);
        cluster.RunUntil(() => store.Keys == 1, TimeSpan.FromSeconds(1));
    }

    private static GroupId GroupOf(VirtualCluster cluster) => cluster.RangeOf(Key).Group;

    private static Command PutOf(string key, ulong seconds)
    {
        var command = TestBatch.Put(key, "v");
        command.Put.TtlMs = seconds * 1000;
        return command;
    }

    /// <summary>Writes the key with a TTL, and returns the time at which the write was sent.</summary>
    private static MonotonicTime Put(VirtualCluster cluster, ulong seconds)
    {
        var leader = cluster.WaitForLeaderOf(GroupOf(cluster));
        var sent = cluster.Clock.Now;
        cluster.Run(cluster.Propose(leader, cluster.RangeOf(Key), PutOf(Key, seconds)));
        return sent;
    }

    /// <summary>Runs the cluster until a leader that has applied its whole log no longer has the key.</summary>
    private static MonotonicTime ExpiryOf(VirtualCluster cluster)
    {
        var range = cluster.RangeOf(Key);
        var key = Encoding.UTF8.GetBytes(Key);
        cluster.RunUntil(
            () => cluster.LeaderOf(range.Group) is { } leader
                && cluster.StatusOf(leader, range.Group) is var status && status.Applied == status.Last
                && cluster.Run(leader.Node.Reads.Applied(range.Group).Find(range.Id)!.Store.GetAsync(key,
                    null)) is null,
            TimeSpan.FromSeconds(90));
        return cluster.Clock.Now;
    }
}
