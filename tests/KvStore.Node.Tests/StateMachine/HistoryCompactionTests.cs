using KvStore.Node.Leadership;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;
using static KvStore.Node.Tests.StateMachine.GroupHarness;

namespace KvStore.Node.Tests.StateMachine;

/// <summary>Which compactions a leader proposes.</summary>
public sealed class HistoryCompactionTests
{
    [Theory]
    [InlineData(5UL, 10)]
    [InlineData(5UL | 1UL << 52, 2)]
    public void The_ranges_of_an_index_share_one_allowance_of_history(ulong keyspace, int allowances) =>
        Assert.Equal(allowances, HistoryCompaction.AllowancesOf(Enumerable.Range(1, 10).Select(id =>
            new RangeDescriptor(new RangeId((ulong)id), 1, new GroupId(1), new(keyspace), default, default))));

    [Fact]
    public void History_that_is_compacted_but_not_yet_freed_does_not_break_the_hold_of_a_backup()
    {
        using var group = WithRange(out _);
        foreach (var writes in Enumerable.Range(0, 2 * CompactionBacklog.StepWrites).Chunk(256))
            group.Apply(Batch([.. writes.Select(_ => Put("b", "saved"))]));
        var saved = group.Store.Revision;
        group.Apply(new GroupCommand
        {
            HoldHistory = new HoldHistory { Route = Batch().Route, Name = "b", Log = 1, Run = 1, Begin = true },
        });
        for (var i = 0; i < 5; i++) group.Apply(Put("b", "unsaved"));
        group.Store.Compact(saved);
        var history = new HistoryCompaction(new NodeOptions
        {
            Id = new NodeId(1), DataDirectory = "data", Founders = [], Token = "",
            HistoryRevisionsKept = 2, BackupHistoryBytesMax = 4096,
        });

        Assert.True(group.Store.HistoryBytes > 4096);
        Assert.Null(history.Next(group.Machine.Owned.Find(new RangeId(RangeNumber))!, default, group.Time));
    }
}
