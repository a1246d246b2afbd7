using Google.Protobuf;
using Grpc.Core;
using KvStore.Protocol;
using KvStore.Protocol.V1;

namespace KvStore.Server.Tests.Access;

/// <summary>
/// Tests that a watch is audited and rate-limited even when it is relayed by a node that has no replica of the watched
/// range.
/// </summary>
public sealed class RelayedWatchTests(UserCluster cluster) : IClassFixture<UserCluster>
{
    [Fact]
    public async Task The_node_that_serves_the_watch_audits_it_and_applies_the_quota()
    {
        var certificate = await cluster.AddAsync("app", UserCluster.On("app/"));
        var map = await cluster.Root.Cluster.MapAsync();
        var group = map.Ranges.First(range => range.Keyspace == "default" && range.Keys.Start.Length == 0).Group;
        var replica = (int)map.Groups.Single(each => each.Id == group).Replicas.Single().Node - 1;
        var options = cluster.Homes[replica].Options;
        cluster.Servers[replica].Change(options with { AuditPrefixes = "app/", SharesOfUsers = "app=0/500" });
        var key = ByteString.CopyFromUtf8("app/a");

        Assert.Equal(default, await WatchAsync());
        var audited = File.ReadLines(Path.Combine(options.DataDirectory, "audit", "data.jsonl"));
        Assert.Contains("Watch/Watch", Assert.Single(audited), StringComparison.Ordinal);

        // After one large value, the user stays throttled for longer than the test runs.
        await new Kv.KvClient(cluster.Dial(certificate, replica))
            .PutAsync(new PutRequest { Key = key, Value = ByteString.CopyFrom(new byte[1_000_000]) });
        Assert.Equal(ErrorCode.ResourceExhausted, await WatchAsync());

        async Task<ErrorCode> WatchAsync() => (await AnyCall.MakeAsync(cluster.Dial(certificate, 1 - replica),
            "Watch/Watch", new WatchRequest { Create = new() { WatchId = 1, Key = key } },
            new Metadata { { CallHeaders.WatchGroup, $"{group}" } })).Code;
    }
}
