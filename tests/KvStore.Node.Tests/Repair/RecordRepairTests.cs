using KvStore.Node.Tests.Cluster;
using KvStore.Node.Tests.HandOffs;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Node.Tests.Repair.RottingCluster;

namespace KvStore.Node.Tests.Repair;

/// <summary>Tests the repair of single records with the copies of other replicas.</summary>
public sealed class RecordRepairTests
{
    [Theory, InlineData(1, 2), InlineData(2, 3), InlineData(3, 3)]
    public void Replicas_with_different_corrupt_records_fetch_only_those(ulong seed, int corrupt)
    {
        using var cluster = new RottingCluster(seed);
        var (world, before) = (cluster.World, cluster.Replicas);
        var fetched = 0;
        world.Network.Sent = (_, _, frame) =>
        {
            Assert.Empty(frame.Chunks);
            fetched += frame.Calls.Sum(call => call.Query?.RecordFetch?.Ids.Count ?? 0);
        };
        var victims = world.Nodes.Zip(Keys).Take(corrupt).ToList();
        foreach (var (node, key) in victims) cluster.Corrupt(node, key);

        foreach (var (node, key) in victims) cluster.FailToRead(node, key);
        cluster.WaitUntilHealed();

        Assert.Equal(before, cluster.Replicas);
        Assert.Equal(corrupt, fetched);
        foreach (var node in world.Nodes) node.Crash();
        foreach (var node in world.Nodes) node.Start();
        world.WaitUntilReady();
        cluster.AssertAllKeysAreReadable();
    }

    [Fact]
    public void One_failed_read_repairs_all_records_from_whichever_peer_has_them()
    {
        const int Count = 600;
        using var cluster = new RottingCluster(seed: 1);
        var world = cluster.World;
        var keys = Enumerable.Range(0, Count).Select(number => $"a/{number}").ToArray();
        world.Run(world.Propose(cluster.Leader, world.RangeOf("a"),
            [.. keys.Select(key => TestBatch.Put(key, new string('v', 1500)))]));
        world.WaitUntilConverged(cluster.Group);
        foreach (var key in keys)
        {
            cluster.Corrupt(world.Nodes[0], key);
            cluster.Corrupt(world.Nodes[1 + world.Random.Next(2)], key);
        }

        cluster.FailToRead(world.Nodes[0], keys[0]);
        cluster.WaitUntilHealed();

        Assert.All(keys, key => Assert.Equal(1500, world.Get(key, ReadConsistency.Stale, world.Nodes[0])!.Length));
    }

    [Fact]
    public void A_repair_waits_for_the_only_intact_copy_and_continues_after_a_restart()
    {
        using var cluster = new RottingCluster(seed: 1);
        var (world, victim) = (cluster.World, cluster.World.Nodes[0]);
        cluster.Corrupt(victim, Keys[0]);
        cluster.Corrupt(world.Nodes[1], Keys[0]);
        world.Nodes[2].Kill();
        cluster.FailToRead(victim, Keys[0]);
        for (var i = 0; i < 20; i++) world.PutUntilAcknowledged("avocado", new string('x', 1000));
        world.RunFor(TimeSpan.FromSeconds(5));

        victim.Crash();
        victim.Start();
        world.RunUntil(() => cluster.IsCorrupt(victim), Limit);
        world.Nodes[2].Start();
        cluster.WaitUntilHealed();

        Assert.Equal(ValueOf(Keys[0]), world.Get(Keys[0], ReadConsistency.Stale, victim));
    }

    [Fact]
    public void A_replica_whose_log_cannot_be_mended_is_rebuilt()
    {
        using var cluster = new RottingCluster(seed: 1, wrap: (_, store) => new UnmendableStore(store));
        var (victim, before) = (cluster.World.Nodes[0], cluster.Replicas[0]);
        cluster.Corrupt(victim, Keys[0]);

        cluster.FailToRead(victim, Keys[0]);
        cluster.WaitUntilHealed();

        Assert.NotEqual(before, cluster.Replicas[0]);
        cluster.AssertAllKeysAreReadable();
    }

    [Fact]
    public void A_replica_whose_corruption_returns_after_each_repair_is_rebuilt()
    {
        using var cluster = new RottingCluster(seed: 1);
        var (victim, before) = (cluster.World.Nodes[0], cluster.Replicas[0]);
        var store = cluster.StoreOf(victim);
        var record = store.Records.First(each => each.Record.AsSpan().IndexOf("apple"u8) >= 0).Id;

        for (var repairs = 0; repairs < 4; repairs++)
        {
            Assert.Equal(before, cluster.Replicas[0]);
            store.Corrupt(record, bit: 0);
            cluster.FailToRead(victim, "apple");
            cluster.WaitUntilHealed();
        }

        Assert.NotEqual(before, cluster.Replicas[0]);
    }

    [Fact]
    public void A_record_has_the_same_id_and_bytes_everywhere_after_a_split_a_move_a_merge_and_a_snapshot()
    {
        using var cluster = new RottingCluster(seed: 1);
        var (world, moving) = (cluster.World, new MovingCluster(cluster.World));
        var expiring = TestBatch.Put("asparagus", "expires");
        expiring.Put.TtlMs = 600_000;
        world.Run(world.Propose(cluster.Leader, world.RangeOf("asparagus"), expiring));

        Assert.Equal(HandOffPhase.Committed, moving.End(moving.Begin("apple", splitKey: "apr")));
        Assert.Equal(HandOffPhase.Committed, moving.End(moving.Begin("apricot", target: cluster.Group)));
        Assert.Equal(HandOffPhase.Committed, moving.End(moving.BeginMerge("apple", "apricot")));
        Assert.Equal(HandOffPhase.Committed, moving.End(moving.Begin("apple")));
        for (var i = 0; i < 60; i++) world.Put("avocado", new string('y', 1000));
        var old = cluster.Replicas[2]!.Value;
        MemberTests.Change(world, new ChangeClusterMap
        {
            ReseedReplica = new() { GroupId = cluster.Group.Value, ReplicaId = old.Value },
        });
        world.RunUntil(() => cluster.Replicas[2] > old, Limit);
        cluster.WaitUntilHealed();

        var copied = cluster.StoreOf(world.Nodes[2]).Records;
        var original = cluster.StoreOf(world.Nodes[0]).Records.ToDictionary();
        Assert.True(copied.Count > Keys.Length + 1);
        Assert.All(copied, each => Assert.Equal(original[each.Id], each.Record));
    }
}
