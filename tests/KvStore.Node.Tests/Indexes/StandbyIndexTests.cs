using KvStore.Node.Indexes;
using KvStore.Node.Tests.HandOffs;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Indexes;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Node.Tests.IndexedWrites.Accounts;
using static KvStore.Node.Tests.Indexes.AccountQueries;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.Indexes;

/// <summary>The test plays the follower of a standby whose records are in two groups.</summary>
public sealed class StandbyIndexTests : IDisposable
{
    private readonly MovingCluster _cluster = new(seed: 11);
    private ClusterRoleRecord _role = new();
    private ulong _batch;

    public StandbyIndexTests()
    {
        _cluster.SplitRecords("2");
        SetRole(new() { Kind = ClusterRoleKind.Standby, Fence = 1 });
        Replay(("1", User("ann")), ("2", User("bea")));
        _cluster.World.Run(_cluster.Caller().Indexes.CreateAsync(ByEmail, _cluster.World.SoonEnough, followerFence: 1,
            IndexOrigin.RestoredEnforced));
        _cluster.World.RunFor(TimeSpan.FromSeconds(1));
        EndStep();
        Assert.Equal(IndexState.Ready, _cluster.AwaitBuild("email").State);
    }

    private IndexDescriptor Email => _cluster.World.Run(
        _cluster.Caller().Indexes.DescribeAsync(Named("email"), _cluster.World.SoonEnough));

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void Unique_values_change_hands_in_any_order_and_a_promotion_needs_no_build()
    {
        var id = Email.Id;
        Replay(("2", User("ann")), ("3", User("cy")), ("1", User("cy")));
        Assert.Equal(1, _cluster.Count(By("email")).Count);
        Replay(("1", User("bea")), ("4", "not JSON"), ("4", null));
        EndStep();
        Assert.Equal("2 1 3", _cluster.QueryAll(By("email")));

        Promote();

        Assert.Equal((id, 3), (Email.Id, _cluster.Count(By("email")).Count));
        Assert.Equal(NodeErrorReason.UniqueViolation, ErrorOf(Insert("cy")).Reason);
        Assert.Equal(CommandStatus.Ok, Insert("dan").Status);
    }

    [Fact]
    public void A_tenant_index_is_built_and_maintained_in_both_groups_and_is_enforced_after_a_promotion()
    {
        Replay(("1a/users/1", User("cy")), ("3a/users/1", User("dan")));
        _cluster.World.Run(_cluster.Caller().Indexes.DropAsync(Named("email"), _cluster.World.SoonEnough,
            _cluster.World.SoonEnough, followerFence: 1));
        _cluster.World.Run(_cluster.Caller().Indexes.CreateAsync(ByTenantEmail, _cluster.World.SoonEnough,
            followerFence: 1, IndexOrigin.RestoredEnforced));
        EndStep();
        var index = _cluster.AwaitBuild("local");

        Replay(("3a/users/2", User("dan")), ("3a/users/1", User("cy")), ("3a/files/1", "not JSON"));
        EndStep();
        Assert.Equal("3a/users/1 3a/users/2", _cluster.QueryAll(By("local", "3a")));
        Promote();

        Assert.Equal((index.Id, 3), (_cluster.AwaitBuild("local").Id, _cluster.Count(By("local")).Count));
        var duplicate = _cluster.SendAsync("acct/1a/", Put("acct/1a/users/2", User("cy")));
        Assert.Equal(NodeErrorReason.UniqueViolation, ErrorOf(_cluster.World.Run(duplicate)).Reason);
    }

    [Theory]
    [InlineData("""{"email":"ANN"}""")]
    [InlineData("""{"email":1}""")]
    public void A_problem_that_outlasts_its_step_fails_the_index_until_the_source_corrects_it(string value)
    {
        Replay(("3", value));
        EndStep();
        EndStep();
        Assert.Equal((IndexState.Failed, "acct/3"), (Email.State, Email.Progress.Failure.Key.ToStringUtf8()));

        Replay(("3", User("abe")));
        EndStep();

        _cluster.AwaitBuild("email");
        Assert.Equal("3 1 2", _cluster.QueryAll(By("email")));
    }

    [Fact]
    public void A_promotion_within_a_step_rebuilds_the_index_which_admits_no_duplicate_even_if_it_fails()
    {
        Replay(("3", User("ann")));
        Promote();
        Assert.Equal(NodeErrorReason.IndexNotReady, ErrorOf(Insert("bea")).Reason);
        Assert.Equal(IndexState.Failed, _cluster.AwaitBuild("email").State);
        _cluster.World.RunFor(TimeSpan.FromSeconds(1));

        var refused = Insert("bea");
        Assert.Equal((CommandStatus.FailedPrecondition, "email"), (refused.Status, ErrorOf(refused).Index));
        _cluster.Write("3", null);
        _cluster.Declare(ByEmail);
        Assert.Equal(NodeErrorReason.IndexNotReady, ErrorOf(Insert("bea")).Reason);
        Assert.Equal(IndexState.Ready, _cluster.AwaitBuild("email").State);
    }

    [Fact]
    public void Queries_fail_while_their_keyspace_is_loaded()
    {
        SetRole(new() { Kind = ClusterRoleKind.Standby, Fence = 2, Load = new() { KeptKeyspaces = { "default" } } });
        Assert.Equal("1", _cluster.QueryAll(By("email", "ann")));

        SetRole(new() { Kind = ClusterRoleKind.Standby, Fence = 3, Load = new() });

        Action[] reads =
        [
            () => _cluster.Query(By("email")), () => _cluster.Query(By("email", "ann")),
            () => _cluster.Count(By("email")),
        ];
        Assert.All(reads,
            read => Assert.Equal(NodeErrorCode.Unavailable, Assert.Throws<NodeException>(read).Error.Code));
    }

    private CommandResult Insert(string email) =>
        _cluster.World.Run(_cluster.SendAsync("acct/9", Put("acct/9", User(email))));

    private void Replay(params (string Key, string? Value)[] writes)
    {
        SetRole(new(_role) { Step = _role.Step + 1, ConsistentBatch = 0 });
        foreach (var (key, value) in writes)
            Run(_cluster.Caller().Standby.ReplicateAsync("default", _role.Fence, ++_batch,
                [new() { Key = Bytes($"acct/{key}"), Value = Bytes(value ?? ""), Version = value is null ? 0UL : 1 }],
                _cluster.World.SoonEnough));
    }

    private void EndStep() => SetRole(new(_role) { Step = _role.Step + 1, ConsistentBatch = ++_batch });

    private void Promote() => SetRole(new(_role) { Kind = ClusterRoleKind.Primary, Fence = 2, Step = 0 });

    private void SetRole(ClusterRoleRecord next)
    {
        Run(_cluster.Caller().Standby.SetRoleAsync(
            new() { ExpectedFence = _role.Fence, ExpectedStep = _role.Step, Next = next }, _cluster.World.SoonEnough));
        _role = next;
    }

    private void Run(Task call)
    {
        _cluster.World.RunUntil(() => call.IsCompleted, MovingCluster.Enough);
        call.GetAwaiter().GetResult();
    }
}
