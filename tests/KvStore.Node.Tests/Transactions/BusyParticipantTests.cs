using KvStore.Node.Tests.StateMachine;
using KvStore.Node.Tests.StateMachine.Transactions;

namespace KvStore.Node.Tests.Transactions;

public sealed class BusyParticipantTests
{
    [Fact]
    public void A_transaction_does_not_wait_for_a_backlog_of_writes_that_fill_their_entries()
    {
        using var cluster = new TransactionCluster(1, entryBytesMax: 512);
        var backlog = Enumerable.Range(0, 300).Select(i => TestBatch.Of(cluster.World.RangeOf(cluster.B),
            cluster.World.SoonEnough, null, GroupHarness.Put(cluster.B + i, new string('x', 512)))).ToList();
        var leader = cluster.LeaderOf(cluster.B);
        foreach (var batch in backlog) leader.Node.Writes.Propose(batch);
        cluster.World.Run(cluster.PutAll("1", cluster.A, cluster.B))[0].Response();
        Assert.Equal("1", TransactionCluster.TextOf(cluster.World.Run(cluster.Read(cluster.B))));
        Assert.False(backlog[^1].Done.IsCompleted);
    }
}
