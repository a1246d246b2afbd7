using KvStore.Client.Transactions;

namespace KvStore.Client.Tests;

/// <summary>
/// Tests that the SDK checks the cluster version before it sends a TTL. The fake cluster has version 1 by default and
/// ignores the TTL fields, as earlier releases may.
/// </summary>
public sealed class KeyTtlVersionTests
{
    [Theory]
    [InlineData(KvTransport.Session)]
    [InlineData(KvTransport.Unary)]
    public async Task A_write_with_a_ttl_is_not_sent_to_a_cluster_below_version_3(KvTransport transport)
    {
        await using var cluster = await FakeCluster.StartAsync();
        await using var client = await cluster.ConnectAsync(transport);
        var hour = TimeSpan.FromHours(1);
        var nested = KvOperation.Nested([], [KvOperation.Put("a", "1").WithTimeToLive(hour)], []);
        Func<Task>[] writes =
        [
            async () => await client.PutAsync("a", "1", new KvWriteOptions { TimeToLive = hour }),
            async () => await client.IncrementAsync("a", 1, new KvWriteOptions { KeepTimeToLive = true }),
            async () => await client.Transaction().Else(nested).CommitAsync(),
        ];
        foreach (var write in writes)
        {
            var refusal = await Assert.ThrowsAsync<KvPreconditionFailedException>(write);
            Assert.Contains("kvctl cluster upgrade", refusal.Message, StringComparison.Ordinal);
            Assert.Equal(KvOutcome.NotApplied, refusal.Outcome);
        }
        Assert.Null(await client.GetAsync("a"));
    }

    [Theory]
    [InlineData(KvTransport.Session)]
    [InlineData(KvTransport.Unary)]
    public async Task A_refusal_by_a_leader_that_has_not_seen_the_upgrade_is_retried(KvTransport transport)
    {
        await using var cluster = await FakeCluster.StartAsync(nodes: 1);
        cluster.ClusterVersion = 3;
        await using var client = await cluster.ConnectAsync(transport);
        cluster.Node(1).Next(Fate.UnknownAfterApply, Fate.VersionTooLow);
        await client.IncrementAsync("a", 1, new KvWriteOptions { TimeToLive = TimeSpan.FromHours(1) });
        Assert.Equal("1", await client.GetStringAsync("a"));
    }

    [Fact]
    public async Task A_final_version_refusal_leaves_the_outcome_of_an_earlier_attempt_unknown()
    {
        await using var cluster = await FakeCluster.StartAsync(nodes: 1);
        await using var client = await cluster.ConnectAsync(KvTransport.Session);
        cluster.Node(1).Next(Fate.UnknownAfterApply, Fate.VersionTooLow);
        var refusal = await Assert.ThrowsAsync<KvPreconditionFailedException>(
            async () => await client.PutAsync("a", "1", new KvWriteOptions { Version = 7 }));
        Assert.Equal(KvOutcome.Unknown, refusal.Outcome);
    }
}
