using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Tests.HandOffs;

/// <summary>
/// After a hand-off of keys between groups, every key belongs to exactly one group. This holds even if a leader dies
/// during the hand-off, or a recovery from quorum loss discards log entries.
/// </summary>
public sealed class HandOffFailureTests
{
    public static TheoryData<string, int> Steps()
    {
        var steps = new TheoryData<string, int>();
        foreach (var step in (string[])["Stage", "Seal", "CommitHandOff", "Finish", "EndHandOff"])
            for (var victim = 0; victim < 3; victim++) steps.Add(step, victim);
        return steps;
    }

    /// <summary>
    /// The first node leads the source group, the second the target group, and the third the meta group.
    /// </summary>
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
        // A range can move into a group that has an unreachable replica only if the range is empty.
        if (loser != "target") world.Put("d", "before");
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
        if (loser == "target") world.Put("d", "lost");

        foreach (var node in world.Nodes.Take(2)) node.Crash();
        world.RunUntil(() => survivor.Node.Status().Replicas.All(replica => replica.Leader == NodeId.None),
            MovingCluster.Enough);
        var mark = new QuorumRecovery([new(1), new(2)], UnixTimeMilliseconds: 1_800_000_000_000);
        foreach (var replica in survivor.Node.Status().Replicas)
            Assert.Null(world.Run(survivor.Node.TakeOverAsync(replica.Group, mark)));
        world.RunUntil(() => world.RangeOf("d").Id == handOff.Moved.Id && world.RangeOf("d").Group == target,
            MovingCluster.Enough);

        cluster.AssertOneOwner();
        world.PutUntilAcknowledged("e", "after");
        world.PutUntilAcknowledged("a", "after");
        Assert.Equal(loser == "target" ? null : "before", world.Get("d"));
    }

    [Fact]
    public void An_unrelated_group_without_a_quorum_does_not_keep_a_range_closed_after_a_recovery()
    {
        using var cluster = new MovingCluster(seed: 21);
        var (world, survivor) = (cluster.World, cluster.World.Nodes[2]);
        var handOff = cluster.BeginAndClose("d");
        world.RunUntil(IsClosed, MovingCluster.Enough);

        foreach (var node in world.Nodes.Take(2)) node.Crash();
        world.RunUntil(() => survivor.Node.Status().Replicas.All(replica => replica.Leader == NodeId.None),
            MovingCluster.Enough);
        var mark = new QuorumRecovery([new(1), new(2)], UnixTimeMilliseconds: 1_800_000_000_000);
        foreach (var group in (GroupId[])[GroupId.Meta, handOff.TargetGroup, handOff.SourceGroup])
            Assert.Null(world.Run(survivor.Node.TakeOverAsync(group, mark)));

        Assert.Equal(HandOffPhase.Aborted, cluster.End(handOff));
        Assert.False(IsClosed());

        bool IsClosed() => survivor.Node.Reads.Applied(handOff.SourceGroup).Find(handOff.Source.Id)!.IsClosed;
    }

    [Fact]
    public void The_release_of_a_hold_fails_while_a_closed_range_has_it()
    {
        using var cluster = new MovingCluster(seed: 22);
        var (world, range) = (cluster.World, cluster.World.RangeOf("d"));
        var backups = world.Nodes[0].Node.Backups;
        var hold = new HoldHistory
        {
            Route = new() { RangeId = range.Id.Value, Epoch = range.Epoch }, Name = "nightly", Begin = true,
            FollowsMoves = true,
        };
        world.Run(backups.HoldAsync(range.Group, hold, world.SoonEnough));
        var handOff = cluster.BeginAndClose("d");

        var release = backups.ReleaseAsync("nightly", world.Clock.Now + TimeSpan.FromSeconds(1));
        var refused = Assert.Throws<NodeException>(() => world.Run(release));
        Assert.Contains("split, moved or merged", refused.Error.Message, StringComparison.Ordinal);

        cluster.DropNothing();
        cluster.End(handOff);
        Assert.True(world.Run(backups.ReleaseAsync("nightly", world.SoonEnough)));
    }

    private static string? NameOf(GroupCommand? command) =>
        command?.HandOffStep?.StepCase.ToString() ?? command?.ChangeClusterMap?.ChangeCase.ToString();
}
