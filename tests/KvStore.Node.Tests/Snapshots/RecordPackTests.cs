using KvStore.Storage.Engine;

namespace KvStore.Node.Tests.Snapshots;

public sealed class RecordPackTests
{
    private const int Keys = 150;

    [Fact]
    public void Small_records_are_packed()
    {
        using var cluster = VirtualCluster.Started(1, configure: options => options with
        {
            DataGroups = 1, CheckpointLogBytes = 4 << 10, FollowerLagBytesMax = 1000,
        });
        var group = cluster.RangeOf("a").Group;
        var leader = cluster.WaitForLeaderOf(group);
        var follower = cluster.Nodes.First(node => node != leader);
        var last = cluster.StatusOf(follower, group).Last;
        follower.Crash();
        for (var key = 0; key < Keys; key++) cluster.Put($"a{key}", ValueOf(key));
        cluster.RunUntil(() => cluster.StatusOf(leader, group).First > last.Next, TimeSpan.FromMinutes(1));
        var isPacked = new HashSet<bool>();
        cluster.Network.Sent = (_, _, frame) => isPacked.UnionWith(frame.Chunks.SelectMany(chunk => chunk.Records)
            .Select(each => StoredRecord.FirstOf(each.Record.Span).Length < each.Record.Length));

        follower.Start();
        cluster.WaitUntilReady();
        cluster.WaitUntilConverged(group);

        Assert.Contains(true, isPacked);
        for (var key = 0; key < Keys; key++)
            Assert.Equal(ValueOf(key), cluster.Get($"a{key}", ReadConsistency.Stale, follower));
    }

    private static string ValueOf(int key) => new('v', key == 100 ? 2000 : key);
}
