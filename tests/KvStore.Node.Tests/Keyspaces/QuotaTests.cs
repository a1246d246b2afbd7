using Google.Protobuf;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using Txn = KvStore.Node.Tests.StateMachine.Transactions.Txn;

namespace KvStore.Node.Tests.Keyspaces;

public sealed class QuotaTests
{
    private const CommandStatus Ok = CommandStatus.Ok, Exceeded = CommandStatus.QuotaExceeded;

    [Fact]
    public void One_range_enforces_its_quota_to_the_byte_also_after_a_move_and_a_restart()
    {
        using var cluster = new KeyspaceCluster(seed: 1);
        cluster.Create(quota: 100);
        Assert.Equal([Ok, Exceeded, Ok], new[] { cluster.Put("a", 60), cluster.Put("b", 41), cluster.Put("b", 40) });

        cluster.HandOff("");
        cluster.Restart();

        Assert.Equal(Exceeded, cluster.Send("n", VirtualBatch.Increment("n", 0)).Status);
        Assert.Equal(Exceeded, cluster.Send("c", Txn.Command(Txn.Of(Txn.Put("c", "")))).Status);
        Assert.Equal(Ok, cluster.Send("c", Txn.Command(Txn.Of(Txn.Put("c", ""), Txn.Delete("b")))).Status);
        Assert.Equal(Ok, cluster.World.Put("a", new string('v', 200)).Status);
    }

    [Fact]
    public void Above_a_lowered_quota_only_writes_that_add_nothing_are_applied()
    {
        using var cluster = new KeyspaceCluster(seed: 2);
        var world = cluster.World;
        cluster.Create();
        foreach (var key in (string[])["a", "b"]) cluster.Put(key, 50);

        world.Run(cluster.Keyspaces.SetQuotaAsync(cluster.Id, 10, world.SoonEnough));

        Assert.Equal([Exceeded, Ok, Ok], new[] { cluster.Put("a", 51), cluster.Put("a", 50), cluster.Put("a", 40) });
        Assert.True(cluster.Send("b", Delete("b")).Flag);
        world.Run(cluster.Keyspaces.SetQuotaAsync(cluster.Id, 0, world.SoonEnough));
        Assert.Equal(Ok, cluster.Put("a", 500));
    }

    [Fact]
    public void Several_ranges_stop_growing_soon_after_their_sum_reaches_the_quota_and_resume_after_a_delete()
    {
        using var cluster = new KeyspaceCluster(seed: 3);
        cluster.Create(quota: 100);
        cluster.HandOff("m");
        Assert.Equal([Ok, Ok], new[] { cluster.Put("a", 50), cluster.Put("x", 50) });
        var both = Txn.Of(Txn.Put("a", ""), Txn.Put("y", ""));
        both.AcrossRanges = true;

        cluster.World.RunFor(TimeSpan.FromSeconds(2));
        Assert.Equal([Exceeded, Exceeded], new[] { cluster.Put("b", 1), cluster.Put("y", 1) });
        Assert.Equal(Exceeded, cluster.Send("a", Txn.Command(both)).Status);

        Assert.True(cluster.Send("x", Delete("x")).Flag);
        cluster.World.RunFor(TimeSpan.FromSeconds(2));
        Assert.Equal(Ok, cluster.Send("a", Txn.Command(both)).Status);
    }

    private static Command Delete(string key) => new() { Delete = new() { Key = ByteString.CopyFromUtf8(key) } };
}
