using Google.Protobuf;
using KvStore.Node;
using KvStore.Raft;
using KvStore.Simulation.World;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Cli.Tests.SimulatedBackups.BackupScene;
using static KvStore.Cli.Tests.SimulatedBackups.StandbyScene;

namespace KvStore.Cli.Tests.SimulatedBackups;

/// <summary>
/// Tests the rules that a standby cluster's Raft groups enforce on every request, whether it comes from a client or
/// from the <c>StandbyFollower</c> that applies the backup.
/// </summary>
public sealed class StandbyRoleTests
{
    [Scenario]
    public void Only_the_current_follower_changes_definitions_and_users_and_prepares_a_restore()
    {
        using var scene = new StandbyScene();
        scene.Follow(5);
        var (fence, keyspace) = (scene.Role.Fence, scene.World.RangeOf("a").Keyspace.Value);
        var spread = new SpreadPrefix { KeyspaceId = keyspace, Prefix = ByteString.CopyFromUtf8("a/") };
        ChangeClusterMap[] changes =
        [
            new() { CreateKeyspace = new() { Name = "own" } }, new() { DropKeyspace = new() { KeyspaceId = 99 } },
            new() { SetKeyspaceQuota = new() { KeyspaceId = keyspace, Bytes = 1 } }, new() { SpreadPrefix = spread },
            new() { CreateIndex = new() { Definition = UniqueNames(scene) } },
        ];

        Assert.All(ResultsWith(0), result => Assert.Equal(NodeErrorReason.Standby, ErrorOf(result).Reason));
        Assert.All(ResultsWith(fence - 1),
            result => Assert.Contains("another process", ErrorOf(result).Message, StringComparison.Ordinal));
        Assert.All(ResultsWith(fence), result => Assert.Equal(CommandStatus.Ok, result.Status));

        List<CommandResult> ResultsWith(ulong given) =>
        [
            .. changes.Select(change => new GroupCommand { ChangeClusterMap = new(change) { FollowerFence = given } })
                .Append(new() { ChangeUsers = new() { FollowerFence = given } })
                .Append(new() { StartAbove = new() { FollowerFence = given } })
                .Select(command => ResultOf(scene.World, GroupId.Meta, command)),
        ];
    }

    [Scenario]
    public void A_standby_that_copies_no_users_accepts_changes_to_its_own()
    {
        using var scene = new StandbyScene();
        scene.Follower = scene.NewFollower(new() { WithoutUsers = true });
        scene.Follow(5);

        Assert.Equal(CommandStatus.Ok, ResultOf(scene.World, GroupId.Meta, new() { ChangeUsers = new() }).Status);
    }

    [Scenario]
    public void A_unique_index_accepts_no_new_value_between_the_promotion_and_the_end_of_its_build()
    {
        // With quorum reads, the promotion's last calls take so long that the build ends first.
        using var scene = new StandbyScene(leaseReads: true);
        Done(scene.Source.Cluster.PutAsync("default", "u/user/1", """{"name":"ada"}""", null, default));
        scene.Follow(5);
        var create = new CreateIndex { Definition = UniqueNames(scene) };
        ResultOf(scene.World, GroupId.Meta,
            new() { ChangeClusterMap = new() { CreateIndex = create, FollowerFence = scene.Role.Fence } });
        scene.Promote(backup: null);

        Assert.Equal(NodeErrorReason.IndexNotReady, ErrorOf(Put("u/user/2", """{"name":"ada"}""")).Reason);
        Assert.Equal(CommandStatus.Ok, Put("u/user/1", """{"name":"ada","age":36}""").Status);
        scene.World.RunFor(TimeSpan.FromSeconds(3));
        Assert.Equal(NodeErrorReason.UniqueViolation, ErrorOf(Put("u/user/2", """{"name":"ada"}""")).Reason);
        Assert.Equal(CommandStatus.Ok, Put("u/user/2", """{"name":"bob"}""").Status);

        CommandResult Put(string key, string value)
        {
            var world = scene.World;
            var done = world.Propose(world.Nodes[0], world.RangeOf(key), VirtualBatch.Put(key, value));
            world.RunUntil(() => done.IsCompleted, Wait);
            return Done(done)[0];
        }
    }

    private static IndexDefinition UniqueNames(StandbyScene scene) => new()
    {
        KeyspaceId = scene.World.RangeOf("u").Keyspace.Value, Prefix = ByteString.CopyFromUtf8("u/user/"),
        Name = "name", Unique = true, Fields = { new IndexField { Pointer = "/name" } },
    };

    private static NodeError ErrorOf(CommandResult result) =>
        NodeError.OfRefusal(NodeErrorCode.FailedPrecondition, result, "");
}
