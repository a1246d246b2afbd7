using KvStore.Client.Tests.Fakes;
using KvStore.Client.Transactions;

namespace KvStore.Client.Tests;

/// <summary>The fake cluster has version 1 and ignores the TTL fields, as nodes of earlier releases may.</summary>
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
}
