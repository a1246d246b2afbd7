using KvStore.Client.Internal.Recipes;
using KvStore.Client.Leases;

namespace KvStore.Client.Tests;

/// <summary>
/// An unpaired surrogate has no UTF-8 encoding. Replacing it with U+FFFD would map different strings to the same key.
/// </summary>
public sealed class SurrogateTests
{
    private const string Half = "user/😀\uD83D";

    [Fact]
    public async Task It_is_refused_with_its_place_wherever_a_text_is_given()
    {
        await using var cluster = await FakeCluster.StartAsync(nodes: 1);
        await using var client = await cluster.ConnectAsync(KvTransport.Session);
        Func<Task>[] uses =
        [
            () => client.PutAsync(Half, "1").AsTask(),
            () => client.PutAsync("a", Half).AsTask(),
            () => client.PutAsync("a", "1", new KvWriteOptions { Fence = new KvFence(Half, 1) }).AsTask(),
            () => client.ScanAsync(KvRange.Prefix(Half)).GetAsyncEnumerator().MoveNextAsync().AsTask(),
            () => client.Keyspace(Half).GetAsync("a").AsTask(),
            () => client.Locks.AcquireAsync(Half),
            () => client.Elections.LeaderAsync(Half),
            () => client.Leases.GrantAsync(TimeSpan.FromSeconds(1), new KvLeaseOptions { Keyspace = Half }),
            () => Task.FromResult(RecipeNames.Part(Half, "queue's name")),
        ];
        foreach (var use in uses)
        {
            var refusal = await Assert.ThrowsAsync<KvInvalidArgumentException>(use);
            Assert.Contains("character 8, U+D83D, is an unpaired", refusal.Message, StringComparison.Ordinal);
        }

        Assert.Equal(0, cluster.State.Applied);
    }

    [Fact]
    public void Whole_pairs_are_text() => Assert.Equal("😀", ((KvBytes)"😀").ToString());
}
