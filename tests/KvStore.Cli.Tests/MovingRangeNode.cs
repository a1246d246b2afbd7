using KvStore.Client;
using KvStore.Testing;

namespace KvStore.Cli.Tests;

/// <summary>
/// A real node, with methods that split the keyspace <c>default</c> at a key and move the range that contains a key.
/// </summary>
public sealed class MovingRangeNode : IAsyncLifetime
{
    public KvTestCluster Cluster { get; private set; } = null!;

    public async Task InitializeAsync()
    {
        Cluster = await KvTestCluster.StartAsync();

        // A group takes part in one hand-off at a time, so an automatic one would refuse a test's.
        await Cluster.Client.Cluster.PauseBalancingAsync();
    }

    public Task DisposeAsync() => Cluster.DisposeAsync().AsTask();

    public Task SplitAsync(string key) => Cluster.Client.Cluster.SplitRangeAsync(key);

    /// <summary>Moves the range of a key to the given group, or else to any other group.</summary>
    public async Task MoveAsync(string key, ulong? group = null)
    {
        var (map, range) = (await Cluster.Client.Cluster.MapAsync(), await RangeOfAsync(key));
        await Cluster.Client.Cluster.MoveRangeAsync(range.Id,
            group ?? map.Groups.First(other => other.Id != 0 && other.Id != range.Group).Id);
    }

    public async Task<KvRangePlace> RangeOfAsync(KvBytes key) => (await Cluster.Client.Cluster.MapAsync()).Ranges
        .Last(range => range.Keyspace == "default" && range.Keys.Start.Span.SequenceCompareTo(key.Span) <= 0);
}
