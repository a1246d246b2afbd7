using KvStore.Client;
using KvStore.Collections;
using static KvStore.Testing.Tests.EarlierPackage;
using static KvStore.Testing.Tests.Member;

namespace KvStore.Testing.Tests;

/// <summary>Tests how collections treat the catalogs and client-side indexes that earlier packages stored.</summary>
[Collection(nameof(OneNode))]
public sealed class ClientSideIndexTests(OneNode node)
{
    private readonly KvClient _client = node.Cluster.Client.WithPrefix($"{Guid.NewGuid()}/");

    [Theory]
    [InlineData(null)]
    [InlineData(Empty)]
    [InlineData(Sealed)]
    public async Task TheFirstWriteSealsTheCatalogAndEachLaterWriteIsOneCommand(string? catalog)
    {
        if (catalog is not null) await _client.PutAsync(CatalogKey, catalog);
        List<string> calls = [];
        var members = Collection(ClientWrapper.Of(_client, (method, _) =>
        {
            if (method != "get_Serializer") calls.Add(method);
            return null;
        }));
        await members.PutAsync(new(1, null));
        calls.Clear();

        await members.PutAsync(new(2, null));
        await members.InsertAsync(new(3, null));
        await members.DeleteAsync([1]);

        Assert.Equal(["PutAsync", "CompareAndSwapAsync", "DeleteAsync"], calls);
        Assert.Equal(Sealed, await _client.GetStringAsync(CatalogKey));
    }

    [Fact]
    public async Task ReadsDoNotNeedTheCatalog()
    {
        await CreateAsync(_client, new Member(1, "ann"));
        await Collection(_client, ByEmail).BuildIndexesAsync();
        var keys = ClientWrapper.Of(_client, (_, key) => key == CatalogKey ? throw new NotSupportedException() : null);
        var members = Collection(keys, ByEmail);

        Assert.Null(await members.GetAsync([2]));
        Assert.Single((await members.ListAsync()).Items);
        Assert.Equal(1, (await members.FindAsync(ByEmail, ["ann"]))!.Id);
    }

    [Theory]
    [InlineData("GetAsync")]
    [InlineData("CompareAndSwapAsync")]
    public async Task AWriterNeedsNoPermissionForTheCatalog(string deniedMethod)
    {
        await _client.PutAsync(CatalogKey, Empty);
        var denials = 0;
        var members = Collection(ClientWrapper.Of(_client, (method, key) =>
        {
            if (key != CatalogKey || method != deniedMethod) return null;
            denials++;
            throw new KvPermissionDeniedException("denied");
        }));

        await members.PutAsync(new(1, null));
        Assert.True(await members.DeleteAsync([1]));

        Assert.Equal(1, denials);
        await Assert.ThrowsAsync<KvPermissionDeniedException>(() => members.SealAsync());
    }

    [Fact]
    public async Task AWriterThatGetsItsRoleLateStillChecksTheCatalog()
    {
        await CreateAsync(_client);
        var hasRole = false;
        var members = Collection(ClientWrapper.Of(_client,
            (_, key) => hasRole || key is null ? null : throw new KvPermissionDeniedException("denied")));
        await Assert.ThrowsAsync<KvPermissionDeniedException>(() => members.PutAsync(new(1, "ann")));

        hasRole = true;

        await RefusedAsync("is a client-side index", members.PutAsync(new(1, "ann")));
    }

    [Fact]
    public async Task AFullKeyspaceAcceptsADeletionAndIsSealedLater()
    {
        await _client.PutAsync(KvKey.Of("members", 1), new Member(1, null));
        var isFull = true;
        var members = Collection(ClientWrapper.Of(_client,
            (method, _) => isFull && method == "CompareAndSwapAsync" ? throw new KvQuotaExceededException("") : null));

        Assert.True(await members.DeleteAsync([1]));
        isFull = false;
        await members.PutAsync(new(2, null));

        Assert.Equal(Sealed, await _client.GetStringAsync(CatalogKey));
    }

    [Fact]
    public async Task AnIndexThatIsAddedJustBeforeTheSealRefusesTheWrite()
    {
        await CreateAsync(_client);
        var members = Collection(ClientWrapper.Of(_client,
            (method, _) => method == "GetAsync" ? default(ValueTask<KvEntry?>) : null));

        await RefusedAsync("is a client-side index", members.PutAsync(new(1, "ann")));

        Assert.Equal(Indexed, await _client.GetStringAsync(CatalogKey));
    }

    [Fact]
    public async Task IndexesAreReplacedOrDroppedWithoutRewritingTheRecords()
    {
        await CreateAsync(_client, new Member(1, "ann"));
        var before = await _client.GetAsync(KvKey.Of("members", 1));
        var members = Collection(_client, ByEmail);
        await RefusedAsync("Call BuildIndexesAsync", members.FindAsync(ByEmail, ["ann"]));
        await RefusedAsync("is a client-side index", Collection(_client).SealAsync());

        await members.BuildIndexesAsync();
        Assert.True(await _client.RunAsync(tx => TryInsertAsync(_client, tx, new(2, "bob"))));
        var duplicate = await RefusedAsync("email", _client.RunAsync(tx => TryInsertAsync(_client, tx, new(3, "ann"))));
        await RefusedAsync("'city' of the collection 'members' is a client-side", members.PutAsync(new(3, "eve")));
        await members.DropIndexAsync("city");

        Assert.Equal(KvErrorReason.UniqueViolation, duplicate.Reason);
        Assert.Equal(Sealed, await _client.GetStringAsync(CatalogKey));
        await members.PutAsync(new(3, "eve"));
        Assert.Equal(before, await _client.GetAsync(KvKey.Of("members", 1)));
        Assert.Equal((3, 0), (await members.CountAsync(ByEmail), await _client.CountAsync("members.index.")));
    }

    [Fact]
    public async Task AFailedReplacementLeavesTheStoredIndexesInUse()
    {
        await CreateAsync(_client, new(1, "ann"), new(2, "ANN"));
        var lowercase = KvIndex.Unique<Member>("email", member => member.Email!.ToLowerInvariant());
        var members = Collection(_client, ByCity, lowercase);
        var notUnique = Collection(_client, KvIndex.On<Member>("email", member => member.Email));

        await RefusedAsync("would admit duplicates", notUnique.BuildIndexesAsync());
        await Assert.ThrowsAsync<KvUniqueViolationException>(() => members.BuildIndexesAsync());
        await RefusedAsync("is a client-side index", members.PutAsync(new(3, "ann")));
        await Assert.ThrowsAsync<KvPreconditionFailedException>(() => members.QueryAsync(lowercase));
        await members.DropIndexAsync("email");

        Assert.Equal(Indexed, await _client.GetStringAsync(CatalogKey));
        Assert.Equal(4, await _client.CountAsync("members.index."));
    }

    [Fact]
    public async Task AnEarlierWriteThatBeganBeforeAReplacementCannotCommitAfterIt()
    {
        await CreateAsync(_client);

        var isInserted = await _client.RunAsync(async tx =>
        {
            var isAccepted = await TryInsertAsync(_client, tx, new(1, "ann"));
            if (tx.Attempt == 1) await Collection(_client, ByEmail, ByCity).BuildIndexesAsync();
            return isAccepted;
        });

        Assert.False(isInserted);
        Assert.Equal([CatalogKey], await _client.ScanAsync(KvRange.All).Select(entry => entry.KeyText).ToListAsync());
    }

    [Fact]
    public async Task AnInterruptedDropDoesNotStopWritesAndIsFinishedLater()
    {
        await _client.RunAsync(tx =>
        {
            for (var id = 0; id < 1500; id++) tx.Put(KvKey.Of("members.index.city", "gone", id), "members/gone");
            tx.Put(CatalogKey, """{"format":1,"indexes":{"city":{"isUnique":false,"state":"Dropping"}}}""");
            tx.Put(CatalogKey + "s:city#", "cursor");
        });
        await Collection(_client).PutAsync(new(1, null));
        Assert.StartsWith("""{"format":2,"indexes":{"city":""", await _client.GetStringAsync(CatalogKey));

        await Collection(_client, ByCity).BuildIndexesAsync();

        Assert.Equal((Sealed, 1), (await _client.GetStringAsync(CatalogKey), await _client.CountAsync("members.")));
    }

    [Theory]
    [InlineData("""{"format":3,"indexes":{}}""")]
    [InlineData("not JSON")]
    public async Task AnUnknownCatalogIsRefused(string catalog)
    {
        await _client.PutAsync(CatalogKey, catalog);

        await RefusedAsync("upgrade the package", Collection(_client).DeleteAsync([1]));
    }

    private static async Task<KvPreconditionFailedException> RefusedAsync(string cause, Task call)
    {
        var refusal = await Assert.ThrowsAsync<KvPreconditionFailedException>(() => call);
        Assert.Contains(cause, refusal.Message);
        return refusal;
    }
}
