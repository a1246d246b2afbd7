using System.Net.ServerSentEvents;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Client;
using KvStore.Server.Tests.EndToEnd;
using KvStore.Server.Tests.Etcd.Data;
using KvStore.Server.Tests.Http;
using KvStore.Server.Time;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Tests.Watches;

/// <summary>Watches on real nodes continue after their replica or their range is gone.</summary>
public sealed class WatchContinuityTests : IDisposable
{
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });

    public void Dispose() => _http.Dispose();

    [Fact]
    [Trait("Category", "Long")]
    public async Task Watches_continue_through_a_follower_whose_disk_hangs()
    {
        StalledDisk[] disks = [new(), new(), new()];
        await using var nodes = await SomeNodes.StartAsync(3, 3, [.. disks]);
        await using var client = await SingleNode.ConnectAsync(nodes.Endpoints);
        var group = nodes.Server(1).Node!.Map!.Ranges.Single(range => range.IsEtcd).Group;

        // A replica of a new cluster refuses etcd watches until it has a leader and has caught up.
        var (replicas, time) = (new ulong[] { 1, 2, 3 }.Select(id => nodes.Server(id).Node!), new BootTimeSource());
        await Patiently.UntilAsync(() => replicas.All(node => node.CurrentGroups(time.Now).Contains(group)),
            "every replica is current");

        var follower = Enumerable.Range(0, 3).First(i => !nodes.Server((ulong)i + 1).Node!.Leads(group));
        await using var events =
            new ApiClient(_http, nodes.Endpoints[follower], "etcd").WatchAsync("watch").GetAsyncEnumerator();
        await NextAsync(events, "ready");
        using var channel = GrpcChannel.ForAddress(nodes.Endpoints[follower]);
        using var etcd = await WatchEtcdAsync(channel);

        disks[follower].Stall();
        try
        {
            await client.Keyspace("etcd").PutAsync("a", "1");

            Assert.Equal("a", (string?)(await NextAsync(events, "change")).Data["changes"]![0]!["entry"]!["key"]);
            Assert.Equal(StatusCode.Unavailable, (await Assert.ThrowsAsync<RpcException>(etcd.NextAsync)).StatusCode);
            using var resumed = await WatchEtcdAsync(channel);
            await client.Keyspace("etcd").PutAsync("a", "2");
            Assert.Equal("2", Assert.Single(await resumed.EventsAsync(1)).Kv.Value.ToStringUtf8());
        }
        finally
        {
            disks[follower].GoOn();
        }
    }

    [Fact]
    public async Task The_id_of_a_watch_shrinks_again_after_splits_and_merges()
    {
        await using var nodes = await SomeNodes.StartAsync(1, 1);
        var node = nodes.Server(1).Node!;
        await Patiently.UntilAsync(() => node.Map!.ClusterVersion == ClusterVersions.Newest, "upgraded");
        await using var client = await SingleNode.ConnectAsync(nodes.Endpoints);
        await client.Keyspaces.CreateAsync("k");
        var api = new ApiClient(_http, nodes.Endpoints[0], "k");
        await using var events = api.WatchAsync("watch").GetAsyncEnumerator();
        var first = (await NextAsync(events, "ready")).EventId!;

        foreach (var key in (string[])["b", "c", "d", "e", "f"])
        {
            var parts = await client.Cluster.SplitRangeAsync(key, new KvSplitOptions { Keyspace = "k" });
            foreach (var written in (string[])["a", key, key]) await WriteAsync(written);
            await client.Cluster.MoveRangeAsync(parts[1].Id, parts[0].Group);
            await client.Cluster.MergeRangesAsync(parts[0].Id, parts[1].Id, KvMergeMode.DiscardHistory);
        }

        // Wait until the node has one watch again and the event id is about as short as before the split. The id
        // contains the revision and the range id, each of which may have grown by a byte.
        await Patiently.UntilAsync(
            async () => (await WriteAsync("a")).Length <= first.Length + 3 && node.Watches.Count == 1, "joined");

        async Task<string> WriteAsync(string key)
        {
            await api.PutAsync(key, "1");
            var change = await NextAsync(events, "change");
            Assert.Equal(key, (string?)Assert.Single(change.Data["changes"]!.AsArray())!["entry"]!["key"]);
            return change.EventId!;
        }
    }

    private static async Task<SseItem<JsonNode>> NextAsync(IAsyncEnumerator<SseItem<JsonNode>> events, string type)
    {
        Assert.True(await events.MoveNextAsync());
        Assert.True(events.Current.EventType == type, $"{events.Current.EventType}: {events.Current.Data}");
        return events.Current;
    }

    private static async Task<EtcdWatchCall> WatchEtcdAsync(GrpcChannel channel)
    {
        var call = new EtcdWatchCall(
            new KvStore.Etcd.V3.Watch.WatchClient(channel).Watch(deadline: DateTime.UtcNow + Patiently.Limit));
        await call.CreateAsync(new() { Key = ByteString.CopyFromUtf8("a") });
        return call;
    }
}
