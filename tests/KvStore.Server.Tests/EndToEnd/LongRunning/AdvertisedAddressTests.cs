using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Client;
using KvStore.Protocol.V1;

namespace KvStore.Server.Tests.EndToEnd.LongRunning;

/// <summary>Tests clients that cannot reach a cluster at the addresses that its nodes advertise.</summary>
public sealed class AdvertisedAddressTests : IAsyncLifetime
{
    private static readonly string[] KeysOfAllRanges = ["a", "h", "o", "u"];
    private readonly SingleNode _first = new(), _second = new();

    public Task InitializeAsync() => Task.CompletedTask;

    public async Task DisposeAsync()
    {
        await _first.CrashAsync();
        await _second.CrashAsync();
        await _first.DisposeAsync();
        await _second.DisposeAsync();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task One_endpoint_serves_everything_including_groups_without_a_replica_there()
    {
        // For this client, every advertised address leads to a port where nothing listens.
        SingleNode[] homes = [_first, _second];
        var founders = SingleNode.FoundersOf(homes);
        foreach (var (i, home) in homes.Index())
            home.Options = home.Options with
            {
                NodeId = (ulong)i + 1, Founders = founders, ReplicasPerGroup = 1, HeartbeatMilliseconds = 100,
                ElectionTimeoutMinMilliseconds = 1000, ElectionTimeoutMaxMilliseconds = 1500,
            };
        await Task.WhenAll(homes.Select(home => home.InitializeAsync()));
        foreach (var reached in homes)
        {
            var endpoint = reached.Endpoint.Replace("127.0.0.1", "localhost", StringComparison.Ordinal);
            var options = new KvClientOptions
            {
                Timeout = Patiently.Limit, DialAddress = url => url == endpoint ? url : $"http://{_first.SpareAddress}",
            };
            await using var client = await KvClient.ConnectAsync(endpoint, options);
            await UseEveryFeatureAsync(client);
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task An_advertised_address_that_accepts_connections_and_stays_silent_is_avoided()
    {
        using var silent = EndpointFallbackTests.SilentListener();
        _first.Options = _first.Options with
        {
            ClientAddress = $"{silent.LocalEndPoint}", ClientListenAddress = _first.SpareAddress,
        };
        await _first.InitializeAsync();
        await using var client = await SingleNode.ConnectAsync([_first.SpareAddress]);
        // The two calls start at different addresses. Neither may wait for its deadline.
        await Task.WhenAll(client.Cluster.MapAsync(), client.Cluster.MapAsync()).WaitAsync(Patiently.Limit / 2);
        await UseEveryFeatureAsync(client);
    }

    [Fact]
    public async Task Writes_never_reach_another_cluster_at_the_advertised_address()
    {
        _first.Options = _first.Options with
        {
            ClientAddress = _second.Options.ClientAddress, ClientListenAddress = _first.SpareAddress,
        };
        await Task.WhenAll(_first.InitializeAsync(), _second.InitializeAsync());
        await using var client = await SingleNode.ConnectAsync([_first.SpareAddress]);
        await client.PutAsync("a", "first");

        Assert.Equal("first", (await client.GetAsync("a"))!.Value.ValueText);
        using var channel = GrpcChannel.ForAddress(_second.Endpoint);
        var get = new GetRequest { Key = ByteString.CopyFromUtf8("a") };
        Assert.Null((await new Kv.KvClient(channel).GetAsync(get)).Kv);
        var refused = await Assert.ThrowsAsync<RpcException>(
            () => new Kv.KvClient(channel).GetAsync(get, new Metadata { { "kvstore-cluster-id", "00" } })
                .ResponseAsync);
        Assert.Equal(StatusCode.FailedPrecondition, refused.StatusCode);
    }

    [Fact]
    public async Task A_client_does_not_follow_its_endpoint_to_a_replacement_cluster()
    {
        await _first.InitializeAsync();
        await using var client = await _first.ConnectAsync();
        await client.PutAsync("a", "first");
        await _first.StopAsync();
        _second.Options = _second.Options with { ClientAddress = _first.Options.ClientAddress };
        await _second.InitializeAsync();

        var error = await Assert.ThrowsAsync<KvPreconditionFailedException>(
            async () => await client.PutAsync("a", "second"));
        Assert.Contains("create a new client", error.Message, StringComparison.Ordinal);
        await using var fresh = await _second.ConnectAsync();
        Assert.Null(await fresh.GetAsync("a"));
    }

    internal static async Task UseEveryFeatureAsync(KvClient client)
    {
        await using var held = await client.Locks.AcquireAsync("job", new() { TimeToLive = TimeSpan.FromMinutes(5) });
        foreach (var key in KeysOfAllRanges)
        {
            await using var watch = client
                .WatchAsync(KvRange.Single(key), new KvWatchOptions { Bookmarks = KvWatchBookmarks.Deliver })
                .GetAsyncEnumerator();
            Assert.True(await watch.MoveNextAsync());
            await using var lease = await client.Leases.GrantAsync(TimeSpan.FromMinutes(5));
            await client.PutAsync(key, "leased", new KvWriteOptions { Lease = lease, Fence = held });
            await client.Leases.KeepAliveAsync(lease);
            await client.PutAsync(key, "kept");
            Assert.Equal("kept", (await client.GetAsync(key))!.Value.ValueText);
            do Assert.True(await watch.MoveNextAsync());
            while (watch.Current.Events.Count == 0);
            Assert.Equal("leased", watch.Current.Events[0].Entry.ValueText);
        }
        Assert.Equal(KeysOfAllRanges.Length, await client.CountAsync(KvRange.Prefix("")));
        var saved = new List<string>();
        foreach (var range in (await client.Cluster.MapAsync()).Ranges.Where(range => range.Keyspace == "default"))
            await foreach (var part in client.Cluster.ReadRangeAsync(range))
                saved.AddRange(part.Entries.Select(entry => entry.KeyText));
        Assert.Equal(KeysOfAllRanges, saved.Order(StringComparer.Ordinal));
    }
}
