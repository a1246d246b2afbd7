using Grpc.Core.Interceptors;
using KvStore.Client.Transactions;

namespace KvStore.Client.Tests.CrossRange;

/// <summary>
/// The base of tests that share a real node and start with an empty keyspace. Keys that start with a, h, o and u are in
/// four different Raft groups.
/// </summary>
[Collection(nameof(CrossRangeTest))]
public abstract class CrossRangeTest(SingleNode node) : IAsyncLifetime
{
    protected static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    protected SingleNode Node => node;

    protected KvClient Client { get; private set; } = null!;

    public async Task InitializeAsync()
    {
        Client = await node.ConnectAsync();
        await Client.DeleteAsync(KvRange.All);
    }

    public async Task DisposeAsync() => await Client.DisposeAsync();

    /// <summary>Returns the entries as <c>key=value</c>, separated by spaces.</summary>
    protected static async Task<string> TextAsync(IAsyncEnumerable<KvEntry> entries) =>
        string.Join(' ', (await entries.ToListAsync()).Select(entry => $"{entry.KeyText}={entry.ValueText}"));

    protected Task<string> StoredAsync() => TextAsync(Client.ScanAsync(KvRange.All));

    protected Task StoreAsync(string value, params string[] keys) =>
        Task.WhenAll(keys.Select(key => Client.PutAsync(key, value).AsTask()));

    protected KvTransaction Across() => Client.Transaction();

    protected KvClient Connect(Interceptor interceptor, KvTransport transport = KvTransport.Session) =>
        new([node.Endpoint], new KvClientOptions { Timeout = Patiently.Limit, Transport = transport },
            address => new InterceptedChannel(address, interceptor));

    [CollectionDefinition(nameof(CrossRangeTest))]
    public sealed class Definition : ICollectionFixture<SingleNode>;
}
