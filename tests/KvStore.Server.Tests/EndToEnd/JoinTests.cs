using Grpc.Core;
using KvStore.Client;
using KvStore.Node;
using KvStore.Server.Configuration;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Tests.EndToEnd;

/// <summary>Nodes that join a single-node cluster, and the errors for nodes that cannot join.</summary>
public sealed class JoinTests : IAsyncLifetime
{
    private readonly SingleNode _first = new();
    private readonly SingleNode _second = new();
    private readonly SingleNode _third = new();

    public Task InitializeAsync()
    {
        // Long timeouts keep a node on a busy machine from appearing to be down.
        foreach (var node in (SingleNode[])[_first, _second, _third])
            node.Options =
                node.Options with { ElectionTimeoutMinMilliseconds = 1200, ElectionTimeoutMaxMilliseconds = 1500 };
        return _first.InitializeAsync();
    }

    public async Task DisposeAsync()
    {
        await _third.DisposeAsync();
        await _second.DisposeAsync();
        await _first.DisposeAsync();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_node_joins_by_the_address_of_any_other_and_needs_that_only_once()
    {
        await using (await SingleNode.StartAsync(Joining(_second.Options)))
        {
            await using var client = await SingleNode.ConnectAsync([_second.Endpoint]);
            await client.PutAsync("greeting", "hello");
            var map = await client.Cluster.MapAsync();
            Assert.Equal([1, 2], map.Nodes.Select(node => node.Id));
            Assert.Equal(_second.Options.ClientAddress, map.Nodes[1].ClientAddress);
        }

        await using var again = await SingleNode.StartAsync(_second.Options with { Join = "" });
        await using var other = await SingleNode.ConnectAsync([_second.Endpoint]);
        Assert.Equal("hello", (await other.GetAsync("greeting"))?.Value.ToString());
        Assert.Equal(2UL, (await other.Cluster.StatusAsync(_second.Options.ClientAddress)).NodeId);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task An_empty_directory_waits_for_the_place_of_a_lost_node()
    {
        await using var second = await SingleNode.StartAsync(Joining(_second.Options));
        var lost = await SingleNode.StartAsync(Joining(_third.Options));
        await using var client = await _first.ConnectAsync();
        await client.PutAsync("greeting", "hello");
        await Patiently.UntilAsync(
            async () => (await client.Cluster.MapAsync()).Groups.All(group => group.Wanted.Count == 0
                && group.Replicas.Count(replica => replica.Kind == KvReplicaKind.Voter) == 3), "all three vote");
        await lost.DisposeAsync();
        Directory.Delete(_third.Options.DataDirectory, recursive: true);

        await Assert.ThrowsAsync<KvNotFoundException>(() => client.Cluster.ReplaceNodeAsync(7));
        var alive = await Assert.ThrowsAsync<KvPreconditionFailedException>(() => client.Cluster.ReplaceNodeAsync(2));
        Assert.Contains("node 2 is alive", alive.Message, StringComparison.Ordinal);
        await using var another = await SingleNode.LaunchAsync(Joining(_third.Options) with { NodeId = 3 });
        await Patiently.UntilAsync(() => another.NotReadyReason == "node 3 was wiped: kvctl node replace 3",
            "the node names the command");
        using var channel = Protocol.NodeChannel.Open(_first.Endpoint);
        var members = new Protocol.V1.Members.MembersClient(channel);
        var request = new Protocol.V1.ReplaceNodeRequest { NodeId = 3, RequestId = 7 };
        await members.ReplaceNodeAsync(request);
        await Patiently.UntilAsync(() => another.NotReadyReason is null, "the node has its place");
        // This simulates a retry after a lost response.
        await members.ReplaceNodeAsync(request);
        // This simulates the repetition of an interrupted command.
        await client.Cluster.ReplaceNodeAsync(3);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_node_that_may_replace_itself_is_refused_while_the_old_node_runs()
    {
        await using var second = await SingleNode.StartAsync(Joining(_second.Options));
        Assert.Contains("node 2 is alive",
            await RefusalAsync(Joining(_third.Options) with { NodeId = 2, ReplaceLostNode = true }),
            StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_node_that_was_added_beforehand_joins_under_its_id()
    {
        await using var client = await _first.ConnectAsync();
        var (clients, peers) = (_second.Options.ClientAddress, _second.Options.PeerAddress);
        Assert.Equal(2UL, await client.Cluster.AddNodeAsync(clients, peers));
        Assert.Equal(2UL, await client.Cluster.AddNodeAsync(clients, peers));
        await Patiently.UntilAsync(
            async () => (await client.Cluster.MapAsync()).Nodes is [_, { State: KvNodeState.Expected }], "it is listed");
        Assert.EndsWith($"node 2 is expected at {clients} and {peers}",
            await RefusalAsync(Joining(_third.Options) with { NodeId = 2 }), StringComparison.Ordinal);

        var early = await Assert.ThrowsAsync<KvPreconditionFailedException>(() => client.Cluster.ReplaceNodeAsync(2));
        Assert.Contains($"expected at {clients} and {peers}", early.Message, StringComparison.Ordinal);

        await using var second = await SingleNode.StartAsync(Joining(_second.Options));
        Assert.Equal(2UL, (await client.Cluster.StatusAsync(clients)).NodeId);
    }

    [Fact]
    public async Task An_empty_founder_whose_founders_were_edited_asks_for_no_place_and_says_why()
    {
        var options = _second.Options with { NodeId = 2, Founders = SingleNode.FoundersOf(_first, _second) };
        await using var server = await SingleNode.LaunchAsync(options);
        await Patiently.UntilAsync(() => server.NotReadyReason!.Contains("use --join", StringComparison.Ordinal),
            "the node says what to do");
        await using var client = await _first.ConnectAsync();
        Assert.Single((await client.Cluster.MapAsync()).Nodes);
    }

    [Fact]
    public async Task An_address_of_another_node_is_refused()
    {
        var taken = Joining(_second.Options) with { PeerAddress = _first.Options.PeerAddress,
            PeerListenAddress = _second.Options.PeerAddress };
        Assert.Equal(
            $"the cluster at {_first.Endpoint} refused this node: {_first.Options.PeerAddress} is the address of "
            + "node 1", await RefusalAsync(taken));
        await using var client = await _first.ConnectAsync();
        Assert.Single((await client.Cluster.MapAsync()).Nodes);
    }

    [Theory]
    [InlineData("99.0.0", ClusterVersions.Newest, "nodes of two major versions cannot be in one cluster")]
    [InlineData("", 1, "the node's release supports only version 1")]
    public async Task A_node_of_a_release_that_does_not_fit_is_refused(string release, uint version, string reason)
    {
        await using var client = await _first.ConnectAsync();
        using var channel = Protocol.NodeChannel.Open(_first.Endpoint);
        var request = new Protocol.V1.AddNodeRequest
        {
            ClientAddress = _second.Options.ClientAddress, PeerAddress = _second.Options.PeerAddress,
            Release = release, ClusterVersion = version,
        };
        var refusal = await Assert.ThrowsAsync<RpcException>(
            () => new Protocol.V1.Members.MembersClient(channel).AddNodeAsync(request).ResponseAsync);
        Assert.Equal(StatusCode.FailedPrecondition, refusal.StatusCode);
        Assert.Contains(reason, refusal.Status.Detail, StringComparison.Ordinal);
        Assert.Single((await client.Cluster.MapAsync()).Nodes);
    }

    [Fact]
    public async Task A_directory_of_another_cluster_is_refused()
    {
        await (await SingleNode.StartAsync(_second.Options with { Token = "other" })).DisposeAsync();
        Assert.Contains("belongs to another cluster than", await RefusalAsync(Joining(_second.Options)),
            StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_node_that_waits_for_its_cluster_can_be_stopped()
    {
        await _first.StopAsync();
        using var stop = new CancellationTokenSource();
        using var log = new LineLog();
        var starting = SingleNode.LaunchAsync(Joining(_second.Options), log, stop.Token);
        log.Await("Waiting to join the cluster");
        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => starting);
    }

    private KvStoreServerOptions Joining(KvStoreServerOptions options) => options with { Join = _first.Endpoint };

    private static async Task<string> RefusalAsync(KvStoreServerOptions options) =>
        (await Assert.ThrowsAsync<NodeStartException>(() => SingleNode.LaunchAsync(options))).Message;
}
