using KvStore.StateMachine.Commands;
using KvStore.StateMachine.HandOffs;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Node.Tests.StateMachine.GroupHarness;
using static KvStore.Node.Tests.StateMachine.HandOffs.HandOffHarness;

namespace KvStore.Node.Tests.StateMachine.HandOffs;

public sealed class HandOffMapTests : IDisposable
{
    private readonly HandOffHarness _cluster = new();

    /// <summary>
    /// Splits the keyspace at "m" and "t", so that groups 1, 2 and 3 own the ranges 7, 9 and 10 respectively.
    /// </summary>
    public HandOffMapTests()
    {
        _cluster.Move("m", 2, HandOffPart.Upper);
        _cluster.Move("t", 3, HandOffPart.Upper);
    }

    public void Dispose() => _cluster.Dispose();

    [Theory]
    [InlineData(1, 1, 2, "", "range 1 does not exist")]
    [InlineData(7, 1, 2, "", "its epoch is 2")]
    [InlineData(7, 2, 9, "", "group 9 does not exist")]
    [InlineData(7, 2, 0, "", "meta group")]
    [InlineData(7, 2, 1, "", "already in group 1")]
    [InlineData(7, 2, 2, "m", "outside range 7")]
    [InlineData(9, 3, 1, "m", "lower part would be empty")]
    [InlineData(7, 2, 2, "b/1", "inside a colocation unit")]
    [InlineData(5, 1, 2, "", "'etcd', whose ranges never move")]
    [InlineData(6, 1, 2, "", "'system', whose ranges never move")]
    public void ABadHandOffIsRefused(ulong range, ulong epoch, ulong target, string key, string reason) =>
        AssertRefused(reason, HandOffOf(range, epoch, target, key));

    [Theory]
    [InlineData("a", "u", "not neighbours")]
    [InlineData("a", "a", "not neighbours")]
    [InlineData("a", "n", "move one of them")]
    public void ABadMergeIsRefused(string first, string second, string reason) => AssertRefused(reason, new()
    {
        BeginMerge = new() { First = RouteOf(_cluster.RangeOf(first)), Second = RouteOf(_cluster.RangeOf(second)) },
    });

    [Fact]
    public void ARangeAndAGroupTakePartInOneHandOffAtATime()
    {
        var request = HandOffOf(7, 2, 2, "");
        request.BeginHandOff.RequestId = 5;
        var id = _cluster.Change(request).Number;
        Assert.Equal(new CommandResult(CommandStatus.Ok, default, Number: id), _cluster.Change(request));
        AssertRefused($"already part of hand-off {id}", HandOffOf(7, 2, 3, ""));
        AssertRefused("group 2 is busy", HandOffOf(10, 3, 2, ""));
    }

    [Fact]
    public void TheFirstCommitOrAbortDecides()
    {
        var handOff = _cluster.Begin("a", 2);
        AssertRefused("neither committed nor aborted", HandOffSteps.End(handOff).ChangeClusterMap);
        _cluster.Apply(0, HandOffSteps.Abort(handOff, "too slow"));
        AssertRefused("was aborted: too slow", HandOffSteps.Commit(handOff).ChangeClusterMap);
        _cluster.Run(handOff);
        var moved = _cluster.Move("a", 2);
        AssertRefused("was committed", HandOffSteps.Abort(moved, "").ChangeClusterMap);
        Assert.Equal((7UL, 3UL), (_cluster.RangeOf("a").Id.Value, _cluster.RangeOf("a").Epoch));
    }

    [Fact]
    public void AnOlderClusterVersionRefusesHandOffs()
    {
        using var old = new HandOffHarness(version: 2);
        Assert.Contains("kvctl cluster upgrade", old.Change(HandOffOf(1, 1, 2, "")).DescribeRefusal(),
            StringComparison.Ordinal);
    }

    private static ChangeClusterMap HandOffOf(ulong range, ulong epoch, ulong target, string key) => new()
    {
        BeginHandOff = new()
        {
            Route = new() { RangeId = range, Epoch = epoch }, TargetGroup = target, SplitKey = Bytes(key),
            Part = key.Length == 0 ? HandOffPart.Whole : HandOffPart.Upper,
        },
    };

    private void AssertRefused(string reason, ChangeClusterMap change)
    {
        var before = _cluster.Map;
        var result = _cluster.Change(change);
        Assert.Equal(CommandStatus.FailedPrecondition, result.Status);
        Assert.Contains(reason, result.DescribeRefusal(), StringComparison.Ordinal);
        Assert.Same(before, _cluster.Map);
    }
}
