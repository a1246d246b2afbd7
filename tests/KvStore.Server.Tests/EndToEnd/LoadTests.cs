using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Client;
using KvStore.Protocol.V1;

namespace KvStore.Server.Tests.EndToEnd;

/// <summary>Tests the bulk load command through the SDK and through gRPC.</summary>
public sealed class LoadTests(SingleNode node) : IClassFixture<SingleNode>, IDisposable
{
    private readonly GrpcChannel _channel = GrpcChannel.ForAddress(node.Endpoint);

    private Kv.KvClient Kv => new(_channel);

    public void Dispose() => _channel.Dispose();

    [Theory]
    [InlineData(KvTransport.Session)]
    [InlineData(KvTransport.Unary)]
    public async Task A_load_has_the_effect_of_puts_although_the_client_does_not_know_of_a_split(KvTransport transport)
    {
        await using var client = await node.ConnectAsync(transport: transport);
        await using var other = await node.ConnectAsync();
        var name = $"split-{(int)transport}";
        await client.Keyspaces.CreateAsync(name);
        var keyspace = client.Keyspace(name);
        await keyspace.PutAsync("0001", "old");
        await other.Cluster.SplitRangeAsync("0100", new() { Keyspace = name });
        List<KvLoadEntry> entries = [.. Enumerable.Range(0, 500).Select(i => new KvLoadEntry($"{i:D4}", new byte[i]))];
        entries[2] = entries[2] with { Version = 7 };
        entries[3] = entries[3] with { TimeToLive = TimeSpan.FromHours(1) };
        entries[400] = entries[400] with { Value = new byte[1 << 20] };

        await keyspace.LoadAsync(entries);

        var stored = await keyspace.ScanAsync(KvRange.All).ToListAsync();
        Assert.Equal(entries.Select(entry => (entry.Key, entry.Value)), stored.Select(each => (each.Key, each.Value)));
        Assert.Equal([1, 2, 7, .. Enumerable.Repeat(1UL, 497)], stored.Select(entry => entry.Version));
        Assert.Equal("0003", stored.Single(entry => entry.TimeToLive is not null).KeyText);
        Assert.Distinct(stored[..100].Select(entry => entry.ModRevision));
    }

    [Fact]
    public async Task A_client_with_a_prefix_loads_under_that_prefix()
    {
        await using var client = await node.ConnectAsync();
        await client.WithPrefix("tenant/").LoadAsync([new("a", "1"), new("b", "2")]);
        Assert.Equal(["tenant/a", "tenant/b"],
            await client.ScanAsync(KvRange.Prefix("tenant/")).Select(entry => entry.KeyText).ToListAsync());
    }

    [Fact]
    public async Task The_default_implementation_of_the_interface_sends_puts()
    {
        await using var client = await node.ConnectAsync();
        await Client.Internal.BulkLoader.PutEachAsync(client,
            [.. Enumerable.Range(0, 1500).Select(i => new KvLoadEntry($"each/{i:D4}", "1") { Version = 3 })],
            fence: null, default);
        Assert.Equal(1500, await client.ScanAsync(KvRange.Prefix("each/")).CountAsync(entry => entry.Version == 3));
    }

    [Fact]
    public async Task A_load_fails_at_the_first_key_that_exceeds_the_quota()
    {
        await using var client = await node.ConnectAsync();
        await client.Keyspaces.CreateAsync("small");
        await client.Keyspaces.SetQuotaAsync("small", 2500);
        var keyspace = client.Keyspace("small");
        await Assert.ThrowsAsync<KvQuotaExceededException>(() =>
            keyspace.LoadAsync([new("a", new byte[1000]), new("b", new byte[1000]), new("c", new byte[1000])]));
        Assert.Equal(2, await keyspace.CountAsync(KvRange.All));
    }

    [Theory]
    [InlineData('b', 1, 1, "The key of entry 1 is not greater")]
    [InlineData('a', 1, 1, "The key of entry 1 is not greater")]
    [InlineData('c', 5000, 1, "key has 5000 bytes")]
    [InlineData('c', 1, 4 << 20, "value has 4194304 bytes")]
    public async Task The_SDK_refuses_an_invalid_entry_before_it_stores_any(char letter, int keyBytes, int valueBytes,
        string message)
    {
        await using var client = await node.ConnectAsync();
        var refusal = await Assert.ThrowsAsync<KvInvalidArgumentException>(
            () => client.LoadAsync([new("b", "1"), new(new string(letter, keyBytes), new byte[valueBytes])]));
        Assert.Contains(message, refusal.Message, StringComparison.Ordinal);
        Assert.Null(await client.GetAsync("b"));
    }

    [Fact]
    public async Task A_repeated_load_returns_its_first_result_and_ends_with_its_range()
    {
        var session = await Kv.OpenSessionAsync(new() { Key = Bytes("f/1") });
        var load = LoadOf("f/1", "f/2", "h/1", "f/3");
        load.WriteId = new() { SessionGroup = session.SessionGroup, SessionIndex = session.SessionIndex, Sequence = 1 };

        Assert.Equal((2u, 2u), ((await Kv.LoadAsync(load)).Applied, (await Kv.LoadAsync(load)).Applied));

        await using var client = await node.ConnectAsync();
        Assert.Equal([1, 1, null, null],
            (await client.GetAsync(["f/1", "f/2", "h/1", "f/3"])).Select(entry => entry?.Version));
    }

    [Fact]
    public async Task A_load_attaches_keys_to_a_lease_of_another_group()
    {
        await using var client = await node.ConnectAsync();
        var lease = await client.Leases.GrantUnattendedAsync(TimeSpan.FromHours(1), new() { NearKey = "z" });
        var load = LoadOf("c/1", "c/2");
        load.Puts[1].Lease = lease.Value;
        Assert.Equal(2u, (await Kv.LoadAsync(load)).Applied);
        Assert.Equal([KvLeaseId.None, lease], (await client.GetAsync(["c/1", "c/2"])).Select(entry => entry?.Lease));
    }

    [Fact]
    public async Task A_node_names_the_invalid_put_and_applies_none()
    {
        await AssertRefusedAsync(new(), "load.puts is empty");
        await AssertRefusedAsync(LoadOf("d/1", ""), "load.puts[1].key is empty");
        await AssertRefusedAsync(With(put => put.Value = ByteString.CopyFrom(new byte[2 << 20])),
            "load.puts[1].value is 2097152 bytes long");
        await AssertRefusedAsync(With(put => put.Version = ulong.MaxValue), "load.puts[1].version");
        await AssertRefusedAsync(With(put => put.Keyspace = "etcd"), "load.puts[1].keyspace must not be set");
        await AssertRefusedAsync(With(put => put.Fence = new()), "load.puts[1].fence must not be set");
        Assert.Null((await Kv.GetAsync(new() { Key = Bytes("d/1") })).Kv);

        async Task AssertRefusedAsync(LoadRequest load, string message)
        {
            var refusal = await Assert.ThrowsAsync<RpcException>(() => Kv.LoadAsync(load).ResponseAsync);
            Assert.Equal(StatusCode.InvalidArgument, refusal.StatusCode);
            Assert.Contains(message, refusal.Status.Detail, StringComparison.Ordinal);
        }

        static LoadRequest With(Action<PutRequest> change)
        {
            var load = LoadOf("d/1", "d/2");
            change(load.Puts[1]);
            return load;
        }
    }

    private static LoadRequest LoadOf(params string[] keys) =>
        new() { Puts = { keys.Select(key => new PutRequest { Key = Bytes(key) }) } };

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);
}
