using KvStore.Client;

namespace KvStore.Server.Tests.EndToEnd;

/// <summary>Tests the SDK's deletion of key intervals with various start and end keys.</summary>
public sealed class DeleteIntervalTests(SingleNode node) : IClassFixture<SingleNode>
{
    private static readonly string[] Keys = ["a", "a/", "a/1", "a/2", "b", "h/1", "h/2", "h0", "u", "u/1", "z"];

    [Theory]
    [InlineData("", "")]
    [InlineData("a/", "a0")]
    [InlineData("a/1", "a/2")]
    [InlineData("a/2", "h/2")]
    [InlineData("a", "b")]
    [InlineData("h/2", "")]
    [InlineData("", "u/")]
    [InlineData("b", "a")]
    [InlineData("c", "d")]
    public async Task What_lies_in_the_interval_is_deleted_and_counted(string start, string end)
    {
        await using var client = await KvClient.ConnectAsync(node.Endpoint);
        foreach (var key in Keys) await client.PutAsync(key, "1");
        bool IsInside(string key) =>
            string.CompareOrdinal(key, start) >= 0 && (end.Length == 0 || string.CompareOrdinal(key, end) < 0);
        var range = start + end == "" ? KvRange.All : new KvRange(start, end);
        Assert.Equal(Keys.Count(IsInside), await client.DeleteAsync(range));
        Assert.Equal(Keys.Where(key => !IsInside(key)),
            await client.ScanAsync("").Select(entry => entry.KeyText).ToListAsync());
    }

    [Fact]
    public async Task More_keys_than_one_page_without_a_slash_are_deleted()
    {
        await using var client = await KvClient.ConnectAsync(node.Endpoint);
        await Task.WhenAll(Enumerable.Range(0, 600).Select(i => client.PutAsync($"page{i}", "1").AsTask()));
        Assert.True(await client.ExistsAsync("page7"));
        Assert.Equal(600, await client.DeleteAsync(KvRange.Prefix("page")));
        Assert.False(await client.ExistsAsync("page7"));
    }

    [Fact]
    public async Task A_key_that_was_put_for_a_time_has_a_lease_that_lasts_so_long()
    {
        await using var client = await KvClient.ConnectAsync(node.Endpoint);
        await client.PutAsync("brief", "1", TimeSpan.FromMinutes(5));
        var entry = await client.GetAsync("brief");
        Assert.Equal(TimeSpan.FromMinutes(5), (await client.Leases.TimeToLiveAsync(entry!.Value.Lease)).TimeToLive);
        await client.DeleteAsync("brief");
    }
}
