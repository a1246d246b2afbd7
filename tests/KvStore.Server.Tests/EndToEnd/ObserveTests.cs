using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Protocol.V1;
using KvStore.Protocol.V1.Locking;

namespace KvStore.Server.Tests.EndToEnd;

/// <summary>Elections can be observed through either node of a two-node cluster.</summary>
public sealed class ObserveTests
{
    private static readonly TimeSpan TimeLimit = TimeSpan.FromSeconds(60);

    [Fact]
    public async Task Each_node_tells_of_an_election_with_or_without_a_replica_of_it()
    {
        // Each group has one replica, so one of the two nodes has no replica of the election's group.
        await using var nodes = await SomeNodes.StartAsync(count: 2, replicas: 1);
        await using var client = await SingleNode.ConnectAsync(nodes.Endpoints);
        await using var leadership = await client.Elections.CampaignAsync("relayed", "first");
        foreach (var endpoint in nodes.Endpoints)
        {
            using var channel = GrpcChannel.ForAddress(endpoint);
            using var observed = new Election.ElectionClient(channel).Observe(new LeaderRequest { Name = "relayed" });
            var before = await NextAsync(observed);
            Assert.Equal(leadership.FencingToken, before.Token);
            await leadership.ProclaimAsync($"by {endpoint}");
            Assert.Equal($"by {endpoint}", (await NextAsync(observed)).Value.ToStringUtf8());
        }
        Assert.Equal(1, await ReplicasAsync());

        async Task<int> ReplicasAsync()
        {
            var map = await client.Cluster.MapAsync();
            return map.Groups.Single(
                group => group.Id == map.Ranges.First(range => range.Keyspace == "system").Group).Replicas.Count;
        }
    }

    [Fact]
    public async Task A_name_that_is_none_is_refused_by_each_node()
    {
        await using var nodes = await SomeNodes.StartAsync(count: 2, replicas: 1);
        foreach (var endpoint in nodes.Endpoints)
        {
            using var channel = GrpcChannel.ForAddress(endpoint);
            using var observed = new Election.ElectionClient(channel).Observe(new LeaderRequest());
            var refused =
                await Assert.ThrowsAsync<RpcException>(() => observed.ResponseStream.MoveNext(CancellationToken.None));
            Assert.Equal(StatusCode.InvalidArgument, refused.StatusCode);
            Assert.Equal(ErrorCode.InvalidArgument,
                Error.Parser.ParseFrom(refused.Trailers.GetValueBytes("kvstore-error-bin")).Code);
        }
    }

    [Fact]
    public async Task A_node_that_hears_of_no_leader_ends_what_it_observes()
    {
        await using var nodes = await SomeNodes.StartAsync(count: 2, replicas: 2);
        using var channel = GrpcChannel.ForAddress(nodes.Endpoints[0]);
        using var observed = new Election.ElectionClient(channel).Observe(new LeaderRequest { Name = "alone" });
        Assert.Equal(0ul, (await NextAsync(observed)).Token);
        await nodes.EndAsync(2);
        var ended =
            await Assert.ThrowsAsync<RpcException>(
                () => observed.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(TimeLimit));
        Assert.Equal(StatusCode.Unavailable, ended.StatusCode);
        Assert.Contains("no leader", ended.Status.Detail, StringComparison.Ordinal);
    }

    private static async Task<LeaderResponse> NextAsync(AsyncServerStreamingCall<LeaderResponse> observed)
    {
        Assert.True(await observed.ResponseStream.MoveNext(CancellationToken.None).WaitAsync(TimeLimit));
        return observed.ResponseStream.Current;
    }
}
