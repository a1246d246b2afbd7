using System.Globalization;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Etcd.V3;
using KvStore.Server.Etcd.Metrics;

namespace KvStore.Server.Tests.Etcd;

public sealed class EtcdMetricsTests
{
    private const string Put = "grpc_method=\"Put\",grpc_service=\"etcdserverpb.KV\",grpc_type=\"unary\"";

    [Fact]
    public async Task The_series_of_etcds_alerts_follow_calls_and_the_loss_of_the_leader()
    {
        await using var cluster = await SomeNodes.StartAsync(count: 3, replicas: 3);
        var leader = 0UL;
        await Patiently.UntilAsync(async () => (leader = await LeaderAsync(cluster)) > 0, "a leader");
        var other = cluster.Endpoints[(int)(leader % 3)];
        using var channel = GrpcChannel.ForAddress(other);
        var keys = new KV.KVClient(channel);
        var put = new PutRequest { Key = ByteString.CopyFromUtf8("a"), Value = ByteString.CopyFrom(new byte[1000]) };
        var response = await keys.PutAsync(put);
        await Assert.ThrowsAsync<RpcException>(() => keys.PutAsync(new()).ResponseAsync);
        var read = await keys.RangeAsync(new() { Key = put.Key }, new Metadata { { "client-api-version", "3.6" } });

        var before = await ScrapeAsync(other);
        Assert.Equal((2, 1), (before[Requests("unknown")], before[Requests("3.6")]));
        Assert.Equal(2, before[$"grpc_server_started_total{{{Put}}}"]);
        Assert.Equal(1, before[$"grpc_server_handled_total{{grpc_code=\"OK\",{Put}}}"]);
        Assert.Equal(1, before[$"grpc_server_handled_total{{grpc_code=\"InvalidArgument\",{Put}}}"]);
        Assert.Equal(2, before[$"grpc_server_handling_seconds_count{{{Put}}}"]);
        Assert.Equal(response.CalculateSize() + read.CalculateSize(),
            before["etcd_network_client_grpc_sent_bytes_total"]);
        Assert.InRange(before["etcd_network_client_grpc_received_bytes_total"], 1000, 1100);
        Assert.InRange(before["etcd_mvcc_db_total_size_in_bytes"], 1000, before["etcd_server_quota_backend_bytes"]);
        Assert.Equal((1, 0, 0), (before["etcd_server_has_leader"], before["etcd_server_proposals_pending"],
            before["etcd_server_proposals_failed_total"]));
        Assert.True(before[$"etcd_network_peer_received_bytes_total{{From=\"{leader}\"}}"] > 1000);
        Assert.True(before["etcd_disk_wal_fsync_duration_seconds_count"] > 0);
        Assert.Contains("process_resident_memory_bytes", before);

        await cluster.EndAsync(leader);
        await Patiently.UntilAsync(async () => await ScrapeAsync(other) is var now
            && Rose(now, "etcd_server_leader_changes_seen_total")
            && Rose(now, $"etcd_network_peer_sent_failures_total{{To=\"{leader}\"}}")
            && now.Keys.Any(name => name.StartsWith("etcd_network_peer_round_trip_time", StringComparison.Ordinal)),
            "the new leader and the lost peer are reported");

        bool Rose(Dictionary<string, double> now, string series) => now[series] > before[series];

        static string Requests(string version) =>
            $"etcd_server_client_requests_total{{client_api_version=\"{version}\",type=\"unary\"}}";
    }

    [Fact]
    public void Clients_cannot_create_series_without_bound()
    {
        var requests = new ClientRequestCounts();
        foreach (var version in Enumerable.Range(0, 1000).Select(minor => $"3.{minor}").Prepend("nonsense"))
            requests.Add(MethodType.DuplexStreaming, version);

        var series = requests.Read().Series;
        Assert.InRange(series.Count, 2, 100);
        Assert.Equal(1001, series.Sum(each => each.Value));
        Assert.DoesNotContain(series, each => each.Labels[0].Value is "nonsense");
    }

    /// <summary>Returns the leader's id once all nodes know a leader, and 0 before.</summary>
    private static async Task<ulong> LeaderAsync(SomeNodes cluster)
    {
        var nodes = await Task.WhenAll(cluster.Endpoints.Select(ScrapeAsync));
        return nodes.Any(node => node.GetValueOrDefault("etcd_server_has_leader") == 0) ? 0
            : (ulong)(Array.FindIndex(nodes, node => node["etcd_server_is_leader"] == 1) + 1);
    }

    private static async Task<Dictionary<string, double>> ScrapeAsync(string endpoint)
    {
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        return (await http.GetStringAsync(new Uri($"{endpoint}/metrics"))).Split('\n')
            .Where(line => line is [not '#', ..]).Select(line => line.Split(' '))
            .ToDictionary(words => words[0], words => double.Parse(words[1], CultureInfo.InvariantCulture));
    }
}
