namespace KvStore.Testing.Tests;

/// <summary>A cluster of one real node that tests share.</summary>
public sealed class OneNode : IAsyncLifetime
{
    public KvTestCluster Cluster { get; private set; } = null!;

    public async Task InitializeAsync() => Cluster = await KvTestCluster.StartAsync();

    public async Task DisposeAsync() => await Cluster.DisposeAsync();
}
