using System.Numerics;
using System.Text.Json;
using System.Text.Json.Serialization;
using KvStore.Client.Transactions;

namespace KvStore.Client.Tests.RealServer;

public sealed partial class TypedValueTests(SingleNode node) : SharedNode(node)
{
    private static readonly Order Apples = new("apples", 3);

    [Fact]
    public async Task Values_are_stored_as_JSON_and_scanned_by_tuple_prefix()
    {
        var ttl = new KvWriteOptions { TimeToLive = TimeSpan.FromHours(1) };
        var put = await Client.PutAsync(KvKey.Of("orders", "ann", 10), Apples, ttl);
        await Client.PutAsync(KvKey.Of("orders", "ann", 9), Apples with { Count = 9 }, CancellationToken.None);
        await Client.PutAsync(KvKey.Of("orders", "anna", 1), Apples, new() { Timeout = Patiently.Limit });

        Assert.Equal("""{"item":"apples","count":3}""", await Client.GetStringAsync("orders/s:ann#i:b10#"));
        var entry = await Client.GetAsync<Order>(KvKey.Of("orders", "ann", 10));
        Assert.Equal((Apples, put.Revision, 1UL), (entry!.Value, entry.ModRevision, entry.Version));
        Assert.NotNull(entry.TimeToLive);
        Assert.Null(await Client.GetAsync<int>("missing"));
        Assert.Null(await Client.GetValueAsync<int?>("missing"));
        Assert.Equal([(9, 9), (10, 3)], await Client.ScanAsync<Order>(KvKey.Of("orders", "ann"))
            .Select(each => (KvKey.Parse(each.Key)[2].AsInt32(), each.Value.Count)).ToListAsync());

        var expected = KvExpectation.ModRevision(entry.ModRevision);
        Assert.True((await Client.CompareAndSwapAsync(entry.Key, expected, Apples with { Count = 4 })).Swapped);
        var refused = await Client.CompareAndSwapAsync(entry.Key, expected, Apples, CancellationToken.None);
        Assert.Equal(4, Client.Deserialize<Order>(refused.Current!.Value).Value.Count);
        await Client.Transaction().Then(KvOperation.Put("count", Client.Serialize(41))).CommitAsync();
        Assert.Equal(42, (await Client.IncrementAsync("count")).Value);
    }

    [Fact]
    public async Task Values_that_convert_to_bytes_are_stored_as_they_are()
    {
        var token = CancellationToken.None;
        await Client.PutAsync("1", "raw", token);
        await Client.PutAsync("2", "raw"u8.ToArray(), token);
        await Client.PutAsync("3", new Convertible(), token);
        await Client.PutAsync("4", new Convertible());
        await Client.PutAsync<string>("5", "raw");
        await Client.CompareAndSwapAsync("6", KvExpectation.Absent, new Convertible(), token);
        Assert.Equal(Enumerable.Repeat("raw", 6),
            await Client.ScanAsync<string>(KvRange.All).Select(each => each.Value).ToListAsync());
        await Client.PutAsync("index", KvKey.Of("orders", 1));
        Assert.Equal(KvKey.Of("orders", 1), await Client.GetValueAsync<KvKey>("index"));
    }

    [Theory]
    [InlineData("not JSON")]
    [InlineData("null")]
    [InlineData("")]
    public async Task A_malformed_value_names_its_key_and_does_not_stop_a_watch(string malformed)
    {
        var first = await Client.PutAsync("bad", malformed);
        var error = await Assert.ThrowsAsync<KvSerializationException>(async () => await Client.GetAsync<Order>("bad"));
        Assert.Equal("bad", error.Key);
        Assert.Contains("the key 'bad'", error.Message);
        await Assert.ThrowsAsync<KvSerializationException>(async () => await Client.ScanAsync<Order>("b").ToListAsync());

        await Client.PutAsync("bad", Apples);
        await Client.DeleteAsync("bad");
        var options = new KvWatchOptions { FromRevision = first.Revision, Previous = KvWatchPrevious.Include };
        var events = await Client.WatchAsync<Order>("b", options).SelectMany(batch => batch.Events).Take(3).ToListAsync();
        Assert.Throws<KvSerializationException>(() => events[0].Entry);
        Assert.Equal(Apples, events[1].Entry!.Value);
        Assert.Equal((null, Apples, "bad"), (events[2].Entry, events[2].Previous!.Value, events[2].KeyText));
    }

    [Fact]
    public async Task A_generated_context_replaces_reflection_and_reports_a_type_that_it_lacks()
    {
        var generated = Client.WithSerializer(new KvJsonSerializer(Context.Default));
        await generated.Keyspace("etcd").PutAsync("order", Apples);
        Assert.Equal(Apples, await Client.Keyspace("etcd").GetValueAsync<Order>("order"));
        var error = await Assert.ThrowsAsync<KvSerializationException>(async () => await generated.PutAsync("k", 1.5m));
        Assert.Contains("for the key 'k'", error.Message);
        Assert.Contains("[JsonSerializable]", error.Message);
        Assert.Throws<ArgumentNullException>(() => Client.Serialize<Order?>(null));
        Assert.Throws<KvInvalidArgumentException>(
            () => Client.ScanAsync<Order>("k", new() { Content = KvScanContent.KeysOnly }));
    }

    [Fact]
    public async Task Transactions_and_snapshots_use_the_serializer_of_their_client()
    {
        var pascal = Client.WithSerializer(new KvJsonSerializer(new JsonSerializerOptions()));
        await pascal.PutAsync("order", Apples);
        var before = await pascal.SnapshotAsync();
        await pascal.RunAsync(async tx =>
        {
            var order = await tx.GetValueAsync<Order>("order");
            tx.Put("order", order! with { Count = 4 });
            Assert.Equal(4, (await tx.ScanAsync<Order>("o").SingleAsync()).Value.Count);
        });
        Assert.Equal("""{"Item":"apples","Count":4}""", await Client.GetStringAsync("order"));
        Assert.Equal(Apples, (await before.GetAsync<Order>("order"))!.Value);
    }

    [Fact]
    public async Task Tuples_and_other_types_with_only_fields_come_back_whole()
    {
        KvJsonSerializer[] serializers =
            [KvJsonSerializer.Default, new(Context.Default), new(new JsonSerializerOptions())];
        foreach (var client in serializers.Select(Client.WithSerializer))
        {
            await client.PutAsync("tuple", ("ann", 3));
            Assert.Equal(("ann", 3), await client.GetValueAsync<(string, int)>("tuple"));
            await client.PutAsync("nested", new Route([null, new Vector2(1, 2)], Next: null));
            Assert.Equal([null, new Vector2(1, 2)], (await client.GetValueAsync<Route>("nested"))!.Stops);
        }
    }

    [Fact]
    public void Fields_beside_a_tuple_are_stored_and_may_be_missing_in_stored_values()
    {
        foreach (var serializer in (KvJsonSerializer[])[KvJsonSerializer.Default, new(Context.Default)])
        {
            var json = serializer.Serialize(new Account { Name = ("ann", 3), Password = "new", Changed = () => { } });
            var read = serializer.Deserialize<Account>(json)!;

            Assert.Equal((("ann", 3), "new", null), (read.Name, read.Password, read.Changed));
            Assert.Equal(2, serializer.Deserialize<Account>("""{"name":{},"level":2}""")!.Level);
        }
    }

    [Fact]
    public async Task Several_typed_values_are_read_in_the_order_of_their_keys()
    {
        List<KvKey> keys = [KvKey.Of("orders", 2), KvKey.Of("orders", 1)];
        await Client.PutAsync(keys[1], Apples);
        var snapshot = await Client.SnapshotAsync();
        IReadOnlyList<KvEntry<Order>?>[] results =
        [
            await Client.GetAsync<Order>(keys),
            await Client.GetAsync<Order>([keys[0], keys[1]], CancellationToken.None),
            await Client.GetAsync<Order>(["missing", "orders/i:a1#"], new() { Timeout = Patiently.Limit }),
            await Client.GetAsync<Order>(keys.Select(key => key.Bytes)),
            await snapshot.GetAsync<Order>(["missing", "orders/i:a1#"]),
            await Client.RunAsync(tx => tx.GetAsync<Order>(keys)),
        ];
        Assert.All(results, entries => Assert.Equal([null, Apples], entries.Select(entry => entry?.Value)));
        await Assert.ThrowsAsync<KvSerializationException>(() => Client.GetAsync<int>(keys));
    }

    [Fact]
    public async Task Reads_of_values_pass_their_options_on()
    {
        var first = (await Client.PutAsync("count", 1)).Revision;
        await Client.PutAsync("count", 2);
        Assert.Equal(1, await Client.GetValueAsync<int>("count", new() { Revision = first }));
        Assert.Equal("1", await Client.GetStringAsync("count", new() { Revision = first }));
        Assert.Equal(1, (await Client.GetAsync<int>(["count"], new() { Revision = first }))[0]!.Value);
    }

    internal sealed record Order(string Item, int Count);

    internal sealed record Route(List<Vector2?> Stops, Route? Next);

    internal sealed class Account
    {
        public required string Password;
        public Action? Changed;

        [JsonInclude]
        public int Level = 1;

        public (string, int) Name { get; set; }
    }

    private sealed class Convertible
    {
        public static implicit operator KvBytes(Convertible _) => "raw";
    }

    [JsonSourceGenerationOptions(JsonSerializerDefaults.Web)]
    [JsonSerializable(typeof(Order))]
    [JsonSerializable(typeof(Route))]
    [JsonSerializable(typeof(Account))]
    [JsonSerializable(typeof((string, int)))]
    private sealed partial class Context : JsonSerializerContext;
}
