using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Tests.HandOffs;

/// <summary>A hand-off never leaves data with fewer copies than it had.</summary>
public sealed class HandOffCopiesTests
{
    [Theory, InlineData(""), InlineData("c/")]
    public void Keys_do_not_move_into_a_group_while_one_of_its_replicas_is_down(string splitKey)
    {
        using var cluster = new MovingCluster(seed: 1, nodes: 5);
        var world = cluster.World;
        world.Put("d", "old");
        var source = world.Map.Find(world.RangeOf("d").Group)!;
        var (target, down) = world.Map.Groups.Where(group => group.Id != GroupId.Meta)
            .SelectMany(group => group.Replicas, (group, replica) => (group.Id, Node: world.MachineOf(replica.Node)))
            .First(each => source.Replicas.All(replica => replica.Node != each.Node.Id));
        down.Crash();

        var refused = cluster.Begin("d", splitKey, target);

        Assert.Equal(HandOffPhase.Aborted, cluster.End(refused));
        Assert.Contains($"node {down.Id}", world.Map.FindHandOff(refused.Id)!.AbortReason, StringComparison.Ordinal);
        down.Start();
        world.WaitUntilReady();
        Assert.Equal(HandOffPhase.Committed, cluster.End(cluster.Begin("d", splitKey, target)));
        Assert.Equal("old", world.Get("d"));
    }

    [Fact]
    public void A_replica_that_fails_before_the_seal_aborts_the_move()
    {
        using var cluster = new MovingCluster(seed: 2);
        cluster.World.Put("d", "old");
        cluster.Lead(GroupId.Meta, 0);
        var handOff = cluster.BeginAndClose("d");

        cluster.World.Nodes[2].Crash();
        cluster.DropNothing();

        Assert.Equal(HandOffPhase.Aborted, cluster.End(handOff));
        cluster.World.PutUntilAcknowledged("d", "new");
    }

    [Fact]
    public void An_empty_range_moves_while_a_replica_is_down()
    {
        using var cluster = new MovingCluster(seed: 3);
        cluster.World.Nodes[2].Crash();

        Assert.Equal(HandOffPhase.Committed, cluster.End(cluster.Begin("d")));
    }

    [Fact]
    public void A_survivor_opens_its_copy_even_if_the_map_has_forgotten_the_hand_off()
    {
        using var cluster = new MovingCluster(seed: 4);
        var (world, survivor) = (cluster.World, cluster.World.Nodes[2]);
        foreach (var group in world.Map.Groups) cluster.Lead(group.Id, 0);
        world.Put("d", "old");
        var (source, target) = (world.RangeOf("d").Group, cluster.OtherGroup("d"));
        world.Network.Filter = (_, to, frame) =>
        {
            if (to == survivor.Id && world.RangeOf("d").Group == target)
                foreach (var message in frame.Messages.Where(message => message.GroupId == target.Value).ToList())
                    frame.Messages.Remove(message);
            return true;
        };
        var handOff = cluster.Begin("d");
        cluster.End(handOff);
        var others = world.Map.Groups.Select(group => group.Id).Except([GroupId.Meta, target]).ToList();
        var key = ((string[])["h", "p", "z"]).First(each => world.RangeOf(each).Group != target);
        while (world.Map.FindHandOff(handOff.Id) is not null)
            cluster.End(cluster.Begin(key, target: others.First(group => group != world.RangeOf(key).Group)));
        Assert.Null(survivor.Node.Reads.Applied(target).Find(handOff.Moved.Id));
        Assert.Null(survivor.Node.Reads.Applied(source).Find(handOff.Moved.Id));

        foreach (var node in world.Nodes.Take(2)) node.Crash();
        world.RunUntil(() => survivor.Node.Status().Replicas.All(replica => replica.Leader == NodeId.None),
            MovingCluster.Enough);
        var mark = new QuorumRecovery([new(1), new(2)], UnixTimeMilliseconds: 1_800_000_000_000);
        foreach (var replica in survivor.Node.Status().Replicas)
            Assert.Null(world.Run(survivor.Node.TakeOverAsync(replica.Group, mark)));

        cluster.AssertOneOwner();
        Assert.Equal("old", world.Get("d"));
    }
}
