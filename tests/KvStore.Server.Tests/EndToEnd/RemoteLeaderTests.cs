using System.Globalization;
using Google.Protobuf;
using Grpc.Net.Client;
using KvStore.Protocol.V1;
using KvStore.Raft;

namespace KvStore.Server.Tests.EndToEnd;

public sealed class RemoteLeaderTests
{
    [Fact]
    [Trait("Category", "Long")]
    public async Task A_node_without_a_replica_sends_later_calls_straight_to_the_leader()
    {
        Dictionary<ulong, Uri> metrics = [];
        await using var nodes = await SomeNodes.StartAsync(count: 4, replicas: 3, options =>
        {
            metrics[options.NodeId] = new Uri($"http://{options.HttpAddress}/metrics");
            // No election may change the leader between the two gets.
            return options with
            {
                DataGroups = 1, ElectionTimeoutMinMilliseconds = 5000, ElectionTimeoutMaxMilliseconds = 10_000,
            };
        });
        await using var client = await SingleNode.ConnectAsync([.. nodes.Endpoints]);
        await client.PutAsync("a", "1");
        var map = await client.Cluster.MapAsync();
        var home = map.Groups.Single(group => group.Id == 1);
        var without = map.Nodes.Single(node => home.Replicas.All(replica => replica.Node != node.Id));
        await Patiently.UntilAsync(async () =>
        {
            // A repeated request is refused while the transfer is under way.
            await Record.ExceptionAsync(() => client.Cluster.TransferLeadershipAsync(home.Id, home.Replicas[^1].Node));
            return nodes.Server(home.Replicas[^1].Node).Node!.Leads(new GroupId(home.Id));
        }, "the last replica leads");
        await Patiently.UntilAsync(() => nodes.Server(without.Id).NotReadyReason is null, "the other node is ready");
        using var channel = GrpcChannel.ForAddress($"http://{without.ClientAddress}");
        using var http = new HttpClient();

        var first = await GetAndCountForwardedCallsAsync();

        Assert.Equal(first + 1, await GetAndCountForwardedCallsAsync());

        async Task<long> GetAndCountForwardedCallsAsync()
        {
            await new Kv.KvClient(channel).GetAsync(new GetRequest { Key = ByteString.CopyFromUtf8("a") });
            return (await http.GetStringAsync(metrics[without.Id])).Split('\n')
                .Where(line => line.StartsWith("kvstore_forwarded_calls_total", StringComparison.Ordinal))
                .Sum(line => long.Parse(line.Split(' ')[1], CultureInfo.InvariantCulture));
        }
    }
}
