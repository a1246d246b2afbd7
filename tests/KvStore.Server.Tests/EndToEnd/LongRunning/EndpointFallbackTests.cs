using System.Net;
using System.Net.Sockets;
using Grpc.Core;
using KvStore.Client;
using KvStore.Server.Tests.Access;

namespace KvStore.Server.Tests.EndToEnd.LongRunning;

/// <summary>A client reaches a cluster with TLS and users through one forwarded port only.</summary>
public sealed class EndpointFallbackTests(UserCluster cluster) : IClassFixture<UserCluster>
{
    [Theory]
    [InlineData(null)]
    [InlineData(UserCluster.Password)]
    [Trait("Category", "Long")]
    public async Task Everything_works_when_the_advertised_addresses_refuse_connections(string? password)
    {
        if (password is not null) await cluster.Root.Users.SetPasswordAsync("root", password);
        await using var client = await ConnectAsync(cluster.Homes[0].SpareAddress, password);
        await AdvertisedAddressTests.UseEveryFeatureAsync(client);
        await AskEveryNodeAsync(client);

        var map = await client.Cluster.MapAsync();
        await client.Cluster.VerifyAsync(map.Nodes[1].ClientAddress);
        var refused = await Assert.ThrowsAsync<KvUnavailableException>(
            () => client.Cluster.TakeOverAsync(map.Nodes[1].ClientAddress, group: 1, lostNodes: [1]));
        Assert.Contains("never forwarded", refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Everything_works_when_the_advertised_addresses_accept_connections_and_stay_silent()
    {
        using var silent = SilentListener();
        await using var client = await ConnectAsync($"{silent.LocalEndPoint}", password: null);
        await AskEveryNodeAsync(client);
        await AdvertisedAddressTests.UseEveryFeatureAsync(client);
    }

    [Fact]
    public async Task A_forwarded_error_names_the_node_that_gave_it()
    {
        var endpoint = new Protocol.V1.Cluster.ClusterClient(cluster.Dial(cluster.Authority.MakeClient("root")));
        using var call = endpoint.TransferLeadershipAsync(
            new() { GroupId = 99, TargetNode = 1 }, new Metadata { { "kvstore-node", "2" } });

        var error = await Assert.ThrowsAsync<RpcException>(() => call.ResponseAsync);
        Assert.Equal("2", error.Trailers.GetValue("kvstore-node"));
    }

    /// <summary>
    /// Returns a listener that never responds. The kernel completes each connection, but nothing reads from it.
    /// </summary>
    internal static Socket SilentListener()
    {
        var listener = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        listener.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        listener.Listen();
        return listener;
    }

    private static async Task AskEveryNodeAsync(KvClient client)
    {
        var map = await client.Cluster.MapAsync();
        var statuses = await Task.WhenAll(map.Nodes.Select(node => client.Cluster.StatusAsync(node.ClientAddress)));
        Assert.Equal(map.Nodes.Select(node => node.Id), statuses.Select(status => status.NodeId));
        // The endpoint's node has no replica of this group.
        var group = map.Groups.First(each => each.Replicas is [{ Node: 2 }]);
        await client.Cluster.TransferLeadershipAsync(group.Id, targetNode: 2);
    }

    /// <summary>The endpoint leads to node 1, and every advertised address to <paramref name="deadEnd"/>.</summary>
    private Task<KvClient> ConnectAsync(string deadEnd, string? password)
    {
        var endpoint = cluster.Homes[0].OtherSpareAddress;
        var options = cluster.Authority.ClientOptions(password is null ? cluster.Authority.MakeClient("root") : null);
        if (password is not null) (options.User, options.Password) = ("root", password);
        options.Timeout = options.ConnectTimeout = Patiently.Limit;
        options.DialAddress = url => url.EndsWith(endpoint, StringComparison.Ordinal)
            ? $"https://{cluster.Homes[0].Options.ClientAddress}" : $"https://{deadEnd}";
        return KvClient.ConnectAsync(endpoint, options);
    }
}
