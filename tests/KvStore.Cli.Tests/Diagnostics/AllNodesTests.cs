using Google.Protobuf;
using Grpc.Core;
using KvStore.Client;
using KvStore.Protocol.Surveys;
using KvStore.Protocol.V1;

namespace KvStore.Cli.Tests.Diagnostics;

public sealed class AllNodesTests
{
    /// <summary>
    /// A gRPC method that no node implements. Calling it simulates a call that is newer than the node's release.
    /// </summary>
    private static readonly Method<ClockRequest, ClockResponse> Unknown = new(MethodType.Unary, "kvstore.v1.Future",
        "Clock", Marshallers.Create(request => request.ToByteArray(), ClockRequest.Parser.ParseFrom),
        Marshallers.Create(response => response.ToByteArray(), ClockResponse.Parser.ParseFrom));

    [Fact]
    public async Task Each_node_either_answers_or_is_missing_with_its_cause()
    {
        await using var nodes = await SomeNodes.StartAsync(3, replicas: 3);
        await nodes.EndAsync(3);
        await using var client = await SingleNode.ConnectAsync([nodes.Endpoints[0]]);
        var result = await client.Cluster.Diagnostics.Nodes.AskAsync(async node =>
        {
            if (node.Id == 2)
                await node.CallAsync((invoker, options) => invoker.AsyncUnaryCall(Unknown, null, options, new()));
            return await node.ReadClockAsync();
        }, Patiently.Limit, CancellationToken.None);

        Assert.Equal(1UL, Assert.Single(result.Answers).Node);
        Assert.Equal([(2UL, NoAnswerCause.OlderRelease), (3UL, NoAnswerCause.Unreachable)],
            result.Missing.Select(node => (node.Node, node.Cause)));
    }

    [Fact]
    public async Task The_endpoints_are_asked_while_the_cluster_has_never_had_a_quorum()
    {
        await using var home = new SingleNode();
        var (client, peer) = (home.Options.ClientAddress, home.Options.PeerAddress);
        var options = home.Options with
        {
            NodeId = 2,
            Founders =
            [
                new() { NodeId = 1, ClientAddress = home.SpareAddress, PeerAddress = home.OtherSpareAddress },
                new() { NodeId = 2, ClientAddress = client, PeerAddress = peer },
            ],
        };
        await using var server = await SingleNode.LaunchAsync(options);
        await using var caller = new KvClient($"{home.Endpoint},{home.SpareAddress}");
        var result = await caller.Cluster.Diagnostics.Nodes
            .AskAsync(node => node.ReadClockAsync(), Patiently.Limit, CancellationToken.None);
        Assert.Equal(2UL, Assert.Single(result.Answers).Node);
        Assert.Equal(home.SpareAddress, Assert.Single(result.Missing).Address);
    }

    [Fact]
    public void Only_a_clock_that_certainly_differs_from_the_median_is_corrected()
    {
        var corrections = ClockCorrections.Of([Ahead(1, 5000), Ahead(2, 5003), Ahead(3, -60_000)]);
        Assert.Equal([0, 0, 65_000],
            corrections.OrderBy(each => each.Key).Select(each => each.Value.TotalMilliseconds));

        static (ulong, ClockReading) Ahead(ulong node, int milliseconds) =>
            (node, new ClockReading(TimeSpan.FromMilliseconds(milliseconds), TimeSpan.FromMilliseconds(2)));
    }
}
