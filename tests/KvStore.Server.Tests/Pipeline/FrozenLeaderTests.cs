using System.Net;
using System.Net.Sockets;
using Google.Protobuf;
using Grpc.Net.Client;
using KvStore.Protocol.V1;
using KvStore.Server.Tests.Http;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Tests.Pipeline;

/// <summary>
/// Tests requests while the leader's process is frozen. A frozen process accepts connections but never responds, so a
/// listening socket that is never served can simulate it.
/// </summary>
public sealed class FrozenLeaderTests
{
    [Fact]
    [Trait("Category", "Long")]
    public async Task Requests_through_a_healthy_node_follow_the_new_leader_if_that_is_safe()
    {
        // The long election timeout lets the requests arrive while the follower still trusts its leader.
        await using var nodes = await SomeNodes.StartAsync(count: 3, replicas: 3,
            options => options with { ElectionTimeoutMinMilliseconds = 1500, ElectionTimeoutMaxMilliseconds = 2500 });
        await using var client = await SingleNode.ConnectAsync(nodes.Endpoints);
        await client.Cluster.UpgradeAsync();
        await client.PutAsync("a", "1");
        var first = nodes.Server(1).Node!;
        var group = first.Map!.Resolve(first.Map.FindKeyspace("default")!.Id, "a"u8)!.Group;
        var leader = (int)nodes.Servers.Single(server => server.Node!.Leads(group)).Node!.Id.Value;
        var healthy = nodes.Endpoints[leader % 3];
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false }) { Timeout = Patiently.Limit };
        using var channel = GrpcChannel.ForAddress(healthy);
        var api = new ApiClient(http, healthy);
        await Patiently.UntilAsync(
            () => nodes.Servers.All(server => server.Node!.Map!.ClusterVersion == ClusterVersions.Newest),
            "all nodes know the cluster version");

        await nodes.EndAsync((ulong)leader);
        using var frozen = new TcpListener(IPAddress.Loopback, new Uri(nodes.Endpoints[leader - 1]).Port);
        frozen.Start();
        var (get, list) = (api.GetAsync("keys/a"), api.GetAsync("keys?prefix=a"));
        var keyed = api.SendAsync("PUT", "keys/a1", "2", "Idempotency-Key: once", "Idempotency-Sequence: 1");
        var plain = api.SendAsync("PUT", "keys/a2", "3");
        using var native = new Kv.KvClient(channel).GetAsync(new() { Key = ByteString.CopyFromUtf8("a") });

        Assert.Equal("1", (await get).Expect(200).Text);
        (await list).Expect(200);
        (await keyed).Expect(204);
        Assert.Equal("1", (await native.ResponseAsync.WaitAsync(Patiently.Limit)).Kv.Value.ToStringUtf8());
        // The node does not retry a write that has no idempotency key, so the outcome is reported as unknown. The write
        // succeeds only if a busy machine has delayed it until after the election.
        if (await plain is { Status: not 204 } lost) Assert.Equal("true", lost.Expect(503)["outcomeUnknown"]);
    }
}
