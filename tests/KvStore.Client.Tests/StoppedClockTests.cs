using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;

namespace KvStore.Client.Tests;

/// <summary>An application's test may register a clock that it never advances.</summary>
public sealed class StoppedClockTests
{
    [Fact]
    public async Task A_call_is_retried_with_a_fake_clock_in_the_container()
    {
        await using var cluster = await FakeCluster.StartAsync(nodes: 1);
        var services = new ServiceCollection().AddSingleton<TimeProvider>(new FakeTimeProvider());
        services.AddKvStoreClient(cluster.Addresses[1], options =>
        {
            options.Timeout = Patiently.Limit;
            options.ConnectTimeout = Patiently.Limit;
        });
        await using var provider = services.BuildServiceProvider();
        var client = provider.GetRequiredService<IKvClient>();
        cluster.Node(1).Next(Fate.Exhausted);

        await client.PutAsync("a", "1").AsTask().WaitAsync(Patiently.Limit);

        Assert.Equal("1", (await client.GetAsync("a").AsTask().WaitAsync(Patiently.Limit))?.ValueText);
    }
}
