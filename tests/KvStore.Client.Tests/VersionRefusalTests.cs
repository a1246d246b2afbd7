namespace KvStore.Client.Tests;

/// <summary>A node refuses a write because its feature needs a higher cluster version.</summary>
public sealed class VersionRefusalTests
{
    [Theory]
    [InlineData(KvTransport.Session)]
    [InlineData(KvTransport.Unary)]
    public async Task A_refusal_by_a_leader_that_has_not_seen_the_upgrade_is_retried(KvTransport transport)
    {
        await using var cluster = await FakeCluster.StartAsync(nodes: 1);
        cluster.ClusterVersion = 10;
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
