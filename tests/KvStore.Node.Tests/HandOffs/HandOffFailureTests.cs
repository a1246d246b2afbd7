using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Tests.HandOffs;

/// <summary>Every key has one owner after a hand-off, whichever leader dies and whatever a recovery loses.</summary>
public sealed class HandOffFailureTests
{
    public static TheoryData<string, int> Steps()
    {
        var steps = new TheoryData<string, int>();
        foreach (var step in (string[])["Stage", "Seal", "CommitHandOff", "Finish", "EndHandOff"])
            for (var victim = 0; victim < 3; victim++) steps.Add(step, victim);
        return steps;
    }

    /// <summary>The first node leads the source, the second the target and the third the meta group.</summary>
    [Theory]
    [MemberData(nameof(Steps))]
    public void Each_increment_counts_once_when_a_leader_dies_at_a_step(string step, int victim)
    {
        using var cluster = new MovingCluster(seed: (ulong)(step.Length * 3 + victim));
        var (world, source) = (cluster.World, cluster.World.RangeOf("d").Group);
        var session = (world.OpenSession(source), source);
        cluster.Lead(GroupId.Meta, 2);
        cluster.Lead(cluster.OtherGroup("d"), 1);
        cluster.Lead(source, 0);
        var isSent = false;
        world.Network.Sent = (_, _, frame) => isSent |= frame.Calls.Any(call => NameOf(call.Command) == step);
        var increments = IncrementAsync();

        var handOff = cluster.Begin("d", splitKey: victim == 1 ? "" : "c/");
        world.RunUntil(() => isSent, MovingCluster.Enough);
        world.Nodes[victim].Crash();
        cluster.End(handOff);
        world.Nodes[victim].Start();
        world.Run(increments);
        world.WaitUntilReady();

        Assert.Equal("30", world.Get("d"));
        cluster.AssertOneOwner();

        async Task IncrementAsync()
        {
            for (var sequence = 1UL; sequence <= 30; sequence++)
            {
                var result = await cluster.SendAsync("d", VirtualBatch.Increment("d", sequence), session);
                Assert.Equal((CommandStatus.Ok, (long)sequence), (result.Status, result.Number));
            }
        }
    }

    [Theory]
    [InlineData("source", "")]
    [InlineData("source", "c/")]
    [InlineData("target", "c/")]
    [InlineData("meta", "")]
    [InlineData("meta", "c/")]
    public void A_recovery_that_loses_a_whole_hand_off_in_one_group_leaves_one_owner(string loser, string splitKey)
    {
        using var cluster = new MovingCluster(seed: 20);
        var (world, survivor) = (cluster.World, cluster.World.Nodes[2]);
        var (source, target) = (world.RangeOf("d").Group, cluster.OtherGroup("d"));
        foreach (var group in world.Map.Groups) cluster.Lead(group.Id, 0);
        world.Put("d", "before");
        world.RunFor(TimeSpan.FromSeconds(1));
        var lost = loser switch { "source" => source, "target" => target, _ => GroupId.Meta };
        world.Network.Filter = (_, to, frame) =>
        {
            foreach (var message in frame.Messages.Where(m => to == survivor.Id && m.GroupId == lost.Value).ToList())
                frame.Messages.Remove(message);
            return true;
        };
        var handOff = cluster.Begin("d", splitKey);
        world.RunUntil(() => world.Map.EndedHandOffs.Count > 0, MovingCluster.Enough);
        world.RunFor(TimeSpan.FromMilliseconds(200));

        foreach (var node in world.Nodes.Take(2)) node.Crash();
        world.RunUntil(() => survivor.Node.Status().Replicas.All(replica => replica.Leader == NodeId.None),
            MovingCluster.Enough);
        var mark = new RecoveryMark([new(1), new(2)], UnixTimeMilliseconds: 1_800_000_000_000);
        foreach (var replica in survivor.Node.Status().Replicas)
            Assert.Null(world.Run(survivor.Node.TakeOverAsync(replica.Group, mark)));
        world.RunUntil(() => world.RangeOf("d").Id == handOff.Moved.Id && world.RangeOf("d").Group == target,
            MovingCluster.Enough);

        cluster.AssertOneOwner();
        world.PutUntilAcknowledged("e", "after");
        world.PutUntilAcknowledged("a", "after");
        Assert.Equal(loser == "target" ? null : "before", world.Get("d"));
    }

    private static string? NameOf(GroupCommand? command) =>
        command?.HandOffStep?.StepCase.ToString() ?? command?.ChangeClusterMap?.ChangeCase.ToString();
}
