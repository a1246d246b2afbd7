using System.Net;
using System.Net.Sockets;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Protocol.V1;
using KvStore.Protocol.V1.Locking;

namespace KvStore.Server.Tests.EndToEnd;

/// <summary>A node that forwards requests tries another node if the first one is unresponsive.</summary>
public sealed class SilentNodeTests
{
    private static CallOptions Patient => new(deadline: DateTime.UtcNow + Patiently.Limit);

    [Fact]
    public async Task The_next_request_begins_behind_a_replica_that_gave_no_answer()
    {
        await using var nodes = await SomeNodes.StartAsync(count: 4, replicas: 3);
        await using var client = await SingleNode.ConnectAsync([.. nodes.Endpoints]);
        var map = await client.Cluster.MapAsync();
        var home = map.Groups.Single(group => group.Id == map.Ranges.Single(range => range.Keyspace == "system").Group);
        var without = map.Nodes.Single(node => home.Replicas.All(replica => replica.Node != node.Id));
        await nodes.EndAsync(home.Replicas[0].Node);

        using var channel = GrpcChannel.ForAddress($"http://{without.ClientAddress}");
        Assert.Equal(StatusCode.Unavailable, await ObserveWithoutANameAsync());
        Assert.Equal(StatusCode.InvalidArgument, await ObserveWithoutANameAsync());

        async Task<StatusCode> ObserveWithoutANameAsync()
        {
            using var call = new Election.ElectionClient(channel).Observe(new LeaderRequest(), Patient);
            return (await Assert.ThrowsAsync<RpcException>(call.ResponseStream.MoveNext)).StatusCode;
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_node_that_has_left_gives_a_map_though_the_first_other_one_is_silent()
    {
        await using var nodes = await SomeNodes.StartAsync(count: 2, replicas: 1);
        await using var client = await SingleNode.ConnectAsync([nodes.Endpoints[0]]);
        await client.Cluster.DrainNodeAsync(2);
        await Patiently.UntilAsync(
            async () => (await client.Cluster.MapAsync()).Groups.All(
                group => group.Id == 0 || group is { Replicas: [{ Node: 1 }], Wanted: [] }), "node 2 is empty");
        await client.Cluster.RemoveNodeAsync(2);
        await Patiently.UntilAsync(
            () => nodes.Server(2).NotReadyReason == "this node was removed from the cluster", "node 2 has left");
        await nodes.EndAsync(1);
        using var silent = new TcpListener(IPAddress.Loopback, new Uri(nodes.Endpoints[0]).Port);
        silent.Start();

        using var channel = GrpcChannel.ForAddress(nodes.Endpoints[1]);
        var map = await new Cluster.ClusterClient(channel).GetMapAsync(new GetMapRequest(), Patient);
        Assert.Contains(map.Nodes, node => node.NodeId == 1);
    }
}
