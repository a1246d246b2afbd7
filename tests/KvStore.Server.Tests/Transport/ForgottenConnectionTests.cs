using KvStore.Client;
using KvStore.Server.Tests.Tls;

namespace KvStore.Server.Tests.Transport;

/// <summary>
/// The SDK behind a load balancer that forgets its connections. Unanswered pings alone would close them only after
/// more than <see cref="Patiently.Limit"/>.
/// </summary>
public sealed class ForgottenConnectionTests(NodeWithTls secure) : IClassFixture<NodeWithTls>
{
    [Fact]
    [Trait("Category", "Long")]
    public async Task Calls_watches_and_locks_continue_through_the_only_endpoint()
    {
        var node = new SingleNode();
        using var proxy = new ForgetfulProxy(node.Options.ClientAddress);
        node.Options = node.Options with
        {
            ClientListenAddress = node.Options.ClientAddress, ClientAddress = proxy.Address,
        };
        await node.InitializeAsync();
        try
        {
            await using var client = await node.ConnectAsync();
            await using var unary = await node.ConnectAsync(transport: KvTransport.Unary);
            await using var rival = await node.ConnectAsync();
            var revision = (await unary.PutAsync("a", "1")).Revision;
            await using var watch = client.WatchAsync(KvRange.Single("a"), new() { FromRevision = revision })
                .GetAsyncEnumerator();
            await watch.MoveNextAsync();
            var held = await client.Locks.AcquireAsync("lock", new() { TimeToLive = Patiently.Limit });
            var waiting = rival.Locks.AcquireAsync("lock", new() { TimeToLive = Patiently.Limit });
            await Patiently.UntilAsync(async () => (await unary.Locks.DescribeAsync("lock")).Waiting.Count == 1,
                "the rival waits");
            await client.PutAsync("b", "1");

            proxy.Forget();

            await Task.WhenAll(client.PutAsync("b", "2").AsTask(), unary.PutAsync("a", "2").AsTask());
            Assert.True(await watch.MoveNextAsync().AsTask().WaitAsync(Patiently.Limit));
            Assert.Equal("2", watch.Current.Events.Single().Entry.Value);
            Assert.False(held.Lost.IsCancellationRequested);
            await held.ReleaseAsync();
            await (await waiting.WaitAsync(Patiently.Limit)).ReleaseAsync();
        }
        finally
        {
            await node.DisposeAsync();
        }
    }

    [Fact]
    public async Task A_handshake_is_repeated_on_a_new_connection()
    {
        using var proxy = new ForgetfulProxy(secure.Node.Options.ClientAddress);
        var options = secure.Authority.ClientOptions(secure.Authority.MakeClient());
        options.ConnectTimeout = Patiently.Limit - TimeSpan.FromSeconds(5);
        proxy.Forget(future: 1);

        await using var client = await KvClient.ConnectAsync(proxy.Address, options);

        Assert.True(proxy.Accepted > 1);
    }
}
