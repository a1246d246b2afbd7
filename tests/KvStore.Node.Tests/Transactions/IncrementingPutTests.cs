using Google.Protobuf;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using static KvStore.Node.Tests.StateMachine.Transactions.Txn;

namespace KvStore.Node.Tests.Transactions;

/// <summary>Tests transactional puts that increment the stored integer.</summary>
public sealed class IncrementingPutTests
{
    [Fact]
    public void Increments_in_one_group_share_log_entries()
    {
        using var cluster = new TransactionCluster(seed: 1);
        var (leader, other) = (cluster.LeaderOf(cluster.A), cluster.A + "2");
        var before = LastIndex();
        var commits = Enumerable.Range(0, 64)
            .Select(_ => cluster.Submit(cluster.A, Of(Add(cluster.A, 2), Add(other, -1))));
        foreach (var results in cluster.World.Run(Task.WhenAll(commits))) results[0].Response();
        Assert.InRange(LastIndex() - before, 1UL, 4UL);
        Assert.Equal(("128", "-64"), (cluster.World.Get(cluster.A), cluster.World.Get(other)));

        ulong LastIndex() =>
            leader.Node.Status().Replicas.Single(each => each.Group == cluster.GroupOf(cluster.A)).Applied.Value;
    }

    [Fact]
    public void Increments_in_two_groups_all_commit_at_the_first_attempt()
    {
        using var cluster = new TransactionCluster(seed: 2);
        var commits = Enumerable.Range(0, 16).Select(n => n % 2 == 0 ? (cluster.A, cluster.B) : (cluster.B, cluster.A))
            .Select(keys => cluster.Submit(keys.Item1, Of(Add(keys.Item1, 1), Add(keys.Item2, 1))));
        foreach (var results in cluster.World.Run(Task.WhenAll(commits))) Assert.True(results[0].Response().Succeeded);
        Assert.Equal(("16", "16"), (cluster.World.Get(cluster.A), cluster.World.Get(cluster.B)));
    }

    [Fact]
    public void An_increment_cannot_have_a_value()
    {
        var put = Add("a", 1);
        put.Put.KeepValue = true;
        var batch = new RangeCommands { Commands = { Command(Of(put)) } };
        var refusal = CommandValidator.Check(batch.ToByteArray(), new(), out _);
        Assert.EndsWith("increment: cannot be combined with value or keep_value", refusal?.Message);
    }

    private static TransactionOperation Add(string key, long delta)
    {
        var put = Put(key, "");
        put.Put.Increment = delta;
        return put;
    }
}
