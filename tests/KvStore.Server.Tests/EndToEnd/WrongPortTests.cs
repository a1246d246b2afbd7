using KvStore.Client;

namespace KvStore.Server.Tests.EndToEnd;

/// <summary>A client that connects to a port other than the client port gets an immediate error.</summary>
public sealed class WrongPortTests(SingleNode node) : IClassFixture<SingleNode>
{
    /// <summary>These timeouts are so long that the test fails if the client waits for one of them.</summary>
    private static readonly KvClientOptions Forever = new()
    {
        ConnectTimeout = TimeSpan.FromHours(1), Timeout = TimeSpan.FromHours(1),
    };

    private string ClientPort => node.Options.ClientAddress.Split(':')[1];

    [Fact]
    public async Task The_port_between_nodes_says_so() =>
        await RefusedAsync(node.Options.PeerAddress,
            $"{node.Options.PeerAddress} is the port between nodes; clients use {ClientPort}");

    [Fact]
    public async Task The_port_for_health_and_metrics_says_so() =>
        await RefusedAsync(node.Options.HttpAddress,
            $"{node.Options.HttpAddress} is the port for health and metrics; clients use {ClientPort}");

    [Fact]
    public async Task One_right_endpoint_is_enough()
    {
        await using var client =
            await KvClient.ConnectAsync([node.Options.PeerAddress, node.Endpoint], Forever).WaitAsync(Patiently.Limit);
        await client.PutAsync("a", "1");
    }

    private static async Task RefusedAsync(string address, string message)
    {
        var refused =
            await Assert.ThrowsAsync<KvInvalidArgumentException>(
                () => KvClient.ConnectAsync(address, Forever).WaitAsync(Patiently.Limit));
        Assert.Equal(message, refused.Message);

        await using var client = new KvClient(address, Forever);
        foreach (var call in (Func<Task>[])[async () => await client.GetAsync("a"),
            async () => await client.PutAsync("a", "1"), () => client.CountAsync(KvRange.All),
            () => client.Locks.AcquireAsync("a"), () => client.Cluster.StatusAsync(address)])
            Assert.Contains(message,
                (await Assert.ThrowsAsync<KvInvalidArgumentException>(() => call().WaitAsync(Patiently.Limit))).Message,
                StringComparison.Ordinal);
    }
}
