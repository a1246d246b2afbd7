using Google.Protobuf;
using KvStore.Node.Checkpoints;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Tests.Cluster;

public sealed class CheckpointTriggerTests
{
    private const long Records = CheckpointTrigger.RecordsMin, LogBytes = 64 << 20;

    [Fact]
    public void Many_small_records_are_not_replayed_at_a_start_but_stay_in_the_log()
    {
        using var cluster = VirtualCluster.Started(1, nodes: 1, options => options with
        {
            CheckpointLogBytes = LogBytes, WalTargetBytes = 16 * LogBytes,
        });
        var range = cluster.RangeOf("a");
        var node = cluster.WaitForLeaderOf(range.Group);
        var put = new Put { Key = ByteString.CopyFromUtf8("a") };
        var load = new Command { Load = new() { Puts = { Enumerable.Repeat(put, (int)Records) } } };
        var (first, loaded) = (cluster.StatusOf(node, range.Group).First, Raft.LogIndex.None);
        for (var checkpoint = 0; checkpoint < 2; checkpoint++)
        {
            Assert.Equal(Records, cluster.Run(cluster.Propose(node, range, load))[0].Number);
            loaded = cluster.StatusOf(node, range.Group).Applied;
            cluster.RunFor(TimeSpan.FromSeconds(1));
        }
        Assert.Equal(first, cluster.StatusOf(node, range.Group).First);

        node.Crash();
        node.Start();

        Assert.Equal(loaded, cluster.StatusOf(node, range.Group).Applied);
    }

    [Theory]
    [InlineData(LogBytes, 0, Records)]
    [InlineData(LogBytes / 4, 0, Records)]
    [InlineData(4 * LogBytes, 0, 4 * Records)]
    [InlineData(LogBytes, 16 << 20, 2 * Records)]
    public void A_longer_interval_or_a_large_state_allows_more_records(long logBytesMax, int stateBytes, long records)
    {
        var trigger = new CheckpointTrigger(writtenRecords: 1000, stateBytes);
        Assert.False(trigger.AreRecordsDue(logBytesMax, 1000 + records - 1));
        Assert.True(trigger.AreRecordsDue(logBytesMax, 1000 + records));
    }
}
