using KvStore.Client;
using KvStore.Collections;
using static KvStore.Testing.Tests.Member;

namespace KvStore.Testing.Tests;

/// <summary>Tests the calls of a collection that use the primary key.</summary>
[Collection(nameof(OneNode))]
public sealed class CollectionTests(OneNode node)
{
    private readonly KvClient _client = node.Cluster.Client.WithPrefix($"{Guid.NewGuid()}/");

    [Fact]
    public async Task WritesStoreTheDocumentedKeys()
    {
        var members = Collection(_client);
        await members.InsertAsync(new(7, "old", "Rome"));
        await members.PutAsync(new(7, "ann"));
        await members.PutAsync(new(8, null));
        Assert.True(await members.DeleteAsync([8]));
        Assert.False(await members.DeleteAsync([8]));

        Assert.Equal(
            [
                """members.catalog/ {"format":2,"indexes":{}}""",
                """members/i:a7# {"id":7,"email":"ann","city":"Oslo","age":0}""",
            ],
            await _client.ScanAsync(KvRange.All).Select(entry => $"{entry.Key} {entry.Value}").ToListAsync());
    }

    [Fact]
    public async Task AListSelectsByLeadingFieldsAndARange()
    {
        var members = new KvCollection<Member>(_client, "members", member => [member.City, member.Age, member.Id]);
        Member[] all = [new(1, null, Age: 9), new(2, null, Age: 10), new(3, null, Age: 10), new(4, null, Age: 11),
            new(5, null, "Oslo East", 10)];
        await _client.RunAsync(tx => Task.WhenAll(all.Select(member => members.PutAsync(tx, member))));

        Assert.Equal("1 2 3 4", await IdsAsync(new() { Equal = ["Oslo"] }));
        Assert.Equal("2 3", await IdsAsync(new() { Equal = ["Oslo"], From = 10, Through = 10 }));
        Assert.Equal("2 3", await IdsAsync(new() { Equal = ["Oslo"], After = 9, Before = 11 }));
        Assert.Equal("", await IdsAsync(new() { Equal = ["Oslo"], From = 11, Before = 9 }));
        Assert.Equal("5", await IdsAsync(new() { After = "Oslo" }));
        var first = await members.ListAsync(new() { Order = KvScanOrder.Descending, Size = 3 });
        Assert.Equal("2 1", await IdsAsync(new() { Order = KvScanOrder.Descending, Cursor = first.NextCursor }));
        await Assert.ThrowsAsync<KvInvalidArgumentException>(() => IdsAsync(new() { From = "a", After = "b" }));
        await Assert.ThrowsAsync<KvInvalidArgumentException>(() => IdsAsync(new() { Equal = ["Oslo"], Before = "10" }));
        await Assert.ThrowsAsync<KvInvalidArgumentException>(() => IdsAsync(new() { Equal = ["Oslo"], From = "10" }));

        async Task<string> IdsAsync(KvCollectionQuery query) =>
            string.Join(' ', (await members.ListAsync(query)).Items.Select(member => member.Id));
    }

    [Fact]
    public async Task AListWorksThroughAWrapperWithoutSnapshots()
    {
        var members = Collection(ClientWrapper.Of(_client,
            (method, _) => method == "SnapshotAsync" ? throw new NotSupportedException() : null));
        await members.PutAsync(new(1, null));

        Assert.Single((await members.ListAsync()).Items);
    }

    [Fact]
    public async Task ARefusedInsertLeavesItsTransactionUnchanged()
    {
        var members = Collection(_client);
        await members.PutAsync(new(1, "ann"));

        await _client.RunAsync(async tx =>
        {
            var taken = await Assert.ThrowsAsync<KvUniqueViolationException>(
                () => members.InsertAsync(tx, new(1, "bob")));
            Assert.Equal((null, 1), (taken.Index, taken.Values.Single().AsInt64()));
            Assert.False(await members.DeleteAsync(tx, [2]));
        });

        Assert.Equal("ann", (await members.GetAsync([1]))!.Email);
    }

    [Fact]
    public async Task ConcurrentInsertsOfOneTransactionCannotShareAPrimaryKey()
    {
        var members = Collection(_client);

        await Assert.ThrowsAsync<KvUniqueViolationException>(() => _client.RunAsync(
            tx => Task.WhenAll(members.InsertAsync(tx, new(1, "ann")), members.InsertAsync(tx, new(1, "bob")))));
    }

    [Fact]
    public async Task ACollectionKeepsItsPrefixInTheTransactionAndTheSnapshotOfAnotherView()
    {
        var members = Collection(_client.WithPrefix("tenant/"));
        await _client.RunAsync(tx => members.PutAsync(tx, new(1, "ann")));

        Assert.Equal(await _client.CountAsync(KvRange.All), await _client.CountAsync("tenant/"));
        Assert.NotNull(await _client.RunAsync(async tx => await members.GetAsync(tx, [1])));
        Assert.Single((await members.ListAsync(await _client.SnapshotAsync())).Items);
        var refusal = await Assert.ThrowsAsync<KvInvalidArgumentException>(
            () => _client.Keyspace("etcd").RunAsync(tx => members.DeleteAsync(tx, [1])));
        Assert.Contains("only keyspace 'etcd'", refusal.Message);
    }

    [Fact]
    public void ASerializedPayloadCanBeDeserialized()
    {
        Assert.Equal(new(1, "ann"), _client.Deserialize<Member>(_client.Serialize(new Member(1, "ann"))));
        Assert.Equal("text", _client.Deserialize<string>(_client.Serialize("text")));
        Assert.StartsWith("The value cannot be deserialized",
            Assert.Throws<KvSerializationException>(() => _client.Deserialize<Member>("null")).Message);
    }

    [Fact]
    public async Task InvalidAndMissingDeclarationsAreRefused()
    {
        Assert.Throws<KvInvalidArgumentException>(() => Collection(_client, ByCity, ByCity));
        Assert.Throws<KvInvalidArgumentException>(() => KvIndex.On<Member>("a.b", member => member.City));
        await Assert.ThrowsAsync<KvInvalidArgumentException>(() => Collection(_client).QueryAsync(ByEmail));
    }
}
