using KvStore.Node.Calls;
using KvStore.Raft;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Tests.Keyspaces;

public sealed class PartialEffectTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void No_deadline_makes_the_error_of_a_creation_deny_a_keyspace_that_exists(bool isEtcd)
    {
        using var cluster = new KeyspaceCluster(seed: 1);
        var (world, denied, unknown) = (cluster.World, new List<string>(), 0);
        for (var n = 1UL; n <= 40; n++)
        {
            var wanted = new KeyspaceRecord
            {
                Name = $"k{n}", SplitNever = true, Etcd = isEtcd, Origin = new() { RequestId = n },
            };
            if (isEtcd) wanted.GroupNodes.Add([1, 2, 3]);
            var deadline = world.Clock.Now + TimeSpan.FromMilliseconds(n * n / 8.0);
            var failure = Record.Exception(() => world.Run(cluster.Keyspaces.CreateAsync(wanted, deadline)));
            if (failure is null) break;
            if (Assert.IsType<NodeException>(failure).Error.OutcomeUnknown) unknown++;
            else denied.Add(wanted.Name);
        }
        world.RunFor(TimeSpan.FromSeconds(1));

        Assert.All(denied, name => Assert.Null(world.Map.FindKeyspace(name)));
        Assert.NotEqual(0, unknown);
    }

    [Fact]
    public void The_refusal_of_a_repeated_change_does_not_deny_the_attempt_whose_answer_was_lost()
    {
        using var cluster = new KeyspaceCluster(seed: 1);
        var (world, id) = (cluster.World, cluster.Create().Id);
        var leader = world.WaitForLeaderOf(GroupId.Meta);
        var caller = world.Up.First(node => node != leader);
        var lostReplies = 0;
        world.Network.Filter = (_, to, frame) =>
        {
            var replies = to == caller.Id ? frame.Replies.Count : 0;
            lostReplies += replies;
            return replies == 0;
        };

        var change = caller.Node.Keyspaces.SetQuotaAsync(id, 1 << 20, world.SoonEnough);
        world.RunUntil(() => lostReplies > 0, TimeSpan.FromSeconds(1));
        Assert.Equal(1UL << 20, leader.Node.Map!.Find(id)!.Quota?.Bytes);

        var drop = new KeyspaceDrop { KeyspaceId = id.Value, UnixTimeMs = world.WallClock.ToUnixTimeMilliseconds() };
        world.Run(leader.Node.Keyspaces.ChangeAsync(new() { DropKeyspace = drop }, world.SoonEnough));
        world.Network.Filter = null;

        var error = Assert.Throws<NodeException>(() => world.Run(change)).Error;
        Assert.Equal((NodeErrorCode.FailedPrecondition, true), (error.Code, error.OutcomeUnknown));
    }

    [Theory]
    [InlineData(null, true)]
    [InlineData(true, true)]
    [InlineData(false, false)]
    public async Task Concurrent_steps_deny_an_effect_only_together(bool? secondIsUnknown, bool isUnknown)
    {
        Task[] steps = [Fail(false), secondIsUnknown is { } unknown ? Fail(unknown) : Task.CompletedTask];

        var failure = await Assert.ThrowsAsync<NodeException>(() => CallSteps.AllAsync(steps));

        Assert.Equal(isUnknown, failure.Error.OutcomeUnknown);

        static Task Fail(bool unknown) => Task.FromException(
            new NodeException(new(NodeErrorCode.Unavailable, "refused") { OutcomeUnknown = unknown }));
    }
}
