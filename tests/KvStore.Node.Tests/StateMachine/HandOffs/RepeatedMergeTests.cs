using KvStore.Node.Tests.StateMachine.Transactions;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.StateMachine.HandOffs;

/// <summary>
/// A merge can make a range's revision jump ahead. These tests check how the skipped revisions are treated when the
/// range is later split and merged again.
/// </summary>
public sealed class RepeatedMergeTests : IDisposable
{
    private readonly HandOffHarness _cluster = new(ClusterFeature.CompleteHandOffs.Version);

    public void Dispose() => _cluster.Dispose();

    [Fact]
    public void AnIdlePartDoesNotHideTheWritesToTheOtherPart()
    {
        SplitInOneGroup("m");
        Write("a");
        Write("z");
        Write("z");
        Merge("a", "z");
        SplitInOneGroup("g");
        Write("h");
        Merge("a", "h");

        Assert.False(IsUnchanged("h", since: 2));
        Assert.True(IsUnchanged("a", since: 1));
    }

    private void Write(string key) => Assert.Equal(CommandStatus.Ok, _cluster.Write(key, Put(key, "1")).Status);

    private void SplitInOneGroup(string key)
    {
        _cluster.Move(key, 2, HandOffPart.Upper);
        _cluster.Move(key, 1);
    }

    private void Merge(string key, string other) => Assert.Equal(HandOffPhase.Committed,
        _cluster.Run(_cluster.BeginMerge(_cluster.RangeOf(key), _cluster.RangeOf(other), dropsHistory: true)).Phase);

    private bool IsUnchanged(string key, ulong since) => _cluster.Write(key,
        Txn.Command(new Transaction { Compares = { new Compare { Key = Bytes(key), UnchangedSince = since } } })).Flag;
}
