namespace KvStore.Client.Tests.RealServer;

/// <summary>The base of tests that share one real node. Each test has its own client and its own prefix.</summary>
[Collection(nameof(SharedNode))]
public abstract class SharedNode(SingleNode node) : IAsyncLifetime
{
    protected string Endpoint => node.Endpoint;

    protected string Prefix { get; } = $"{Guid.NewGuid():N}/";

    /// <summary>A client without a prefix.</summary>
    protected KvClient Root { get; private set; } = null!;

    /// <summary>A view of <see cref="Root"/> with <see cref="Prefix"/>.</summary>
    protected KvClient Client { get; private set; } = null!;

    public async Task InitializeAsync()
    {
        Root = await node.ConnectAsync();
        Client = Root.WithPrefix(Prefix);
    }

    public async Task DisposeAsync() => await Root.DisposeAsync();

    [CollectionDefinition(nameof(SharedNode))]
    public sealed class Definition : ICollectionFixture<SingleNode>;
}
