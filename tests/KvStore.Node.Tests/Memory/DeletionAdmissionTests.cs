using KvStore.Node.Tests.StateMachine.Transactions;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Tests.Memory;

/// <summary>
/// Tests deletions in a range of 1,500 keys. The leader is not under memory pressure, but has only enough free memory
/// to delete 1,000 keys at once.
/// </summary>
public sealed class DeletionAdmissionTests : IDisposable
{
    private readonly VirtualCluster _world = VirtualCluster.Started(7);
    private readonly VirtualNode _leader;

    public DeletionAdmissionTests()
    {
        _leader = _world.WaitForLeaderOf(_world.RangeOf("a/").Group);
        _world.Run(_world.Propose(_leader, _world.RangeOf("a/"),
            [.. Enumerable.Range(0, 1500).Select(i => TestBatch.Put($"a/{i:0000}", "1"))]));
        SetRoom(1000);
    }

    public void Dispose() => _world.Dispose();

    [Fact]
    public void Concurrent_deletions_share_the_room()
    {
        var first = Propose(Interval(0, 600));

        AssertRefused(Propose(Interval(600, 1200)));

        _world.Run(first);
        _world.Run(Propose(Interval(600, 1200)));
    }

    [Theory, InlineData(false), InlineData(true)]
    public void A_failed_deletion_releases_its_room(bool isAppended)
    {
        var group = _world.RangeOf("a/").Group;
        if (!isAppended) _leader.Workers.Stalled = "";
        _world.Network.Isolate(_leader.Id, _world.Nodes.Where(node => node != _leader).Select(node => node.Id));
        var lost = Propose(Interval(0, 600));
        _world.RunFor(TimeSpan.FromSeconds(6));
        _leader.Workers.Stalled = null;
        Assert.Equal(isAppended, Assert.Throws<NodeException>(() => _world.Run(lost)).Error.OutcomeUnknown);

        _world.Network.Heal();
        _world.RunFor(TimeSpan.FromSeconds(2));
        _world.WaitForLeaderOf(group).Node.TransferLeadership(group, _leader.Id);
        _world.RunUntil(() => _world.LeaderOf(group) == _leader, TimeSpan.FromSeconds(5));
        SetRoom(1000);

        _world.Run(Propose(Interval(0, 1000)));
    }

    [Fact]
    public void Upper_bounds_do_not_crowd_out_small_deletions()
    {
        SetRoom(6000);

        _world.Run(Task.WhenAll(Enumerable.Range(0, 10).Select(i => Propose(Interval(i, i + 1)))));

        Assert.Null(_world.Get("a/0009"));
    }

    [Fact]
    public void An_interval_that_is_staged_key_by_key_counts_twice()
    {
        AssertRefused(Propose(Txn.Delete("a/0001"), Interval(0, 600)));
        AssertRefused(Propose(Txn.DeleteAll("a/0000", "a/0600")));
        _world.Run(Propose(Txn.Put("a/0600", "2"), Interval(0, 600)));
    }

    private static TransactionOperation Interval(int start, int end) =>
        Txn.DeleteInterval($"a/{start:0000}", $"a/{end:0000}");

    private void SetRoom(int keys)
    {
        _leader.Node.Memory.FreeBytes = keys * 256L;
        _world.RunFor(TimeSpan.FromMilliseconds(500));
    }

    private Task<IReadOnlyList<CommandResult>> Propose(params TransactionOperation[] operations) =>
        _world.Propose(_leader, _world.RangeOf("a/"), Txn.Command(Txn.Of(operations)));

    private void AssertRefused(Task deletion)
    {
        var error = Assert.Throws<NodeException>(() => _world.Run(deletion)).Error;
        Assert.Equal((NodeErrorCode.ResourceExhausted, NodeErrorReason.MemoryFull), (error.Code, error.Reason));
    }
}
