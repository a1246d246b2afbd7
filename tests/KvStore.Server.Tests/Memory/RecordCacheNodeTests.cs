using KvStore.Server.Memory;
using KvStore.Simulation.World;
using KvStore.Storage.Engine.Caching;

namespace KvStore.Server.Tests.Memory;

/// <summary>Tests the record cache on a real node that has more data than it can keep in memory.</summary>
public sealed class RecordCacheNodeTests : IAsyncLifetime
{
    private const int Keys = 128, ValueBytes = 128 << 10;

    private readonly SingleNode _node = new();

    public Task InitializeAsync() => Task.CompletedTask;

    public Task DisposeAsync() => _node.DisposeAsync();

    [Theory, InlineData(-1, true), InlineData(0, false)]
    [Trait("Category", "Long")]
    public async Task The_status_and_the_metrics_show_the_cache(int mebibytes, bool isOn)
    {
        _node.Options = _node.Options with { RecordMemoryMebibytes = 16, RecordCacheMebibytes = mebibytes };
        _node.Host.Memory = new DrivenGauge { Live = 0.25 };
        await _node.InitializeAsync();
        await using var client = await _node.ConnectAsync();
        var value = new string('v', ValueBytes);
        await client.PutAsync("a/old", value);
        // Send the puts in four batches, because all of them together would overflow the group's write queue.
        foreach (var batch in Enumerable.Range(0, Keys).Chunk(Keys / 4))
            await Task.WhenAll(batch.Select(i => client.PutAsync($"a/{i}", value).AsTask()));

        for (var i = 0; i < 2; i++) Assert.Equal(value, (await client.GetAsync("a/old"))!.Value.ValueText);

        using var http = new HttpClient { BaseAddress = new Uri($"http://{_node.Options.HttpAddress}") };
        var metrics = await http.GetStringAsync(new Uri("/metrics", UriKind.Relative));
        Assert.Matches(isOn ? "\nkvstore_record_cache_hits_total [1-9]" : "\nkvstore_record_cache_hits_total 0",
            metrics);
        Assert.Matches("\nkvstore_record_cache_misses_total [1-9]", metrics);
        var memory = (await client.Cluster.StatusAsync(_node.Options.ClientAddress)).Memory!;
        Assert.Equal(isOn, memory.BytesByUse["cache"] > ValueBytes);

        var process = ProcessMemory.OfApplication();
        RecordCache.ReleaseFreedMemory();
        Assert.True(process.CacheBytes >= memory.BytesByUse["cache"]);
    }
}
