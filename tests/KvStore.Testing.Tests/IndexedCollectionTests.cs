using System.Text.Json;
using System.Text.Json.Serialization;
using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Collections;
using static KvStore.Testing.Tests.Issue;

namespace KvStore.Testing.Tests;

/// <summary>Tests collections with server-side indexes, and the SDK's index calls that these collections use.</summary>
[Collection(nameof(OneNode))]
public sealed class IndexedCollectionTests(OneNode node)
{
    private readonly KvClient _client = node.Cluster.Client.WithPrefix($"{Guid.NewGuid()}/");

    [Fact]
    public async Task WritesThatBypassTheCollectionKeepItsIndexes()
    {
        var (issues, key) = (await BuildAsync(BySlug), KvKey.Of("issues", 1));
        await issues.InsertAsync(new(1, "Crash"));
        var saved = (await _client.GetAsync(key))!.Value;
        await _client.DeleteAsync(key);
        Assert.Null(await issues.FindAsync(BySlug, ["crash"]));

        // Write the key with a bulk load, as the restore of a prefix does.
        await _client.LoadAsync([new KvLoadEntry(key, saved.Value)]);
        var taken = await Assert.ThrowsAsync<KvUniqueViolationException>(() => issues.PutAsync(new(2, "CRASH")));
        Assert.Equal(("slug", "crash"), (taken.Index, taken.Values.Single().AsString()));
        await _client.UpdateAsync(key, KvUpdate.JsonMergePatch("""{"short/name":"hang"}"""));

        Assert.Equal(1, (await issues.FindAsync(BySlug, ["Hang"]))!.Id);
        Assert.Null((await Assert.ThrowsAsync<KvUniqueViolationException>(() => issues.InsertAsync(new(1)))).Index);
        Assert.Equal([key.Bytes], await _client.ScanAsync(KvRange.All).Select(entry => entry.Key).ToListAsync());
        Assert.True(await _client.Indexes.VerifyAsync("issues/", "slug") is { Records: 1, ProblemCount: 0 });
        Assert.True(await issues.DeleteAsync([1]));
    }

    [Theory]
    [InlineData("issues/7")]
    [InlineData("issues/s:7#")]
    public async Task ARecordUnderAForeignKeyIsRefusedByEveryCall(string key)
    {
        var used = await BuildAsync(BySlug);
        await used.PutAsync(new(1, "hang"));
        await _client.PutAsync(key, """{"id":7,"short/name":"crash"}""");
        var fresh = Collection(_client, BySlug);

        Func<Task>[] calls =
        [
            () => used.FindAsync(BySlug, ["crash"]), () => used.ListAsync(), () => used.CountAsync(BySlug),
            async () => await fresh.GetAsync([7]), () => fresh.PutAsync(new(7)), () => fresh.DeleteAsync([7]),
            () => fresh.EditAsync([7], issue => issue),
        ];
        foreach (var call in calls)
            Assert.Contains($"'{key}'", (await Assert.ThrowsAsync<KvPreconditionFailedException>(call)).Message);

        await _client.DeleteAsync(key);
        Assert.Null(await fresh.GetAsync([7]));
    }

    [Fact]
    public async Task OtherDataMayShareThePrefixOfACollection()
    {
        await _client.PutAsync("issues/statistics-2020", """{"open":3}""");
        var issues = await BuildAsync(BySlug);

        await issues.PutAsync(new(1, "hang"));

        Assert.Null(await issues.GetAsync([2]));
        Assert.Equal(1, await issues.CountAsync(BySlug));
    }

    [Fact]
    public async Task AnEditKeepsUndeclaredFieldsAndTheIndexes()
    {
        var (issues, key) = (await BuildAsync(BySlug), KvKey.Of("issues", 1));
        await issues.PutAsync(new(2, "hang"));
        await _client.PutAsync(key, """{"ID":1,"short/name":"crash","votes":1.50}""");

        await issues.EditAsync([1], issue => issue with { Labels = ["bug"] });

        Assert.StartsWith("""{"ID":1,"short/name":"crash","votes":1.50,""", await _client.GetStringAsync(key));
        Assert.Equal("bug", Assert.Single((await issues.FindAsync(BySlug, ["crash"]))!.Labels));
        Assert.Null(await issues.EditAsync([3], issue => issue));
        await Assert.ThrowsAsync<KvUniqueViolationException>(() => issues.EditAsync([1], _ => new(1, "hang")));
        await Assert.ThrowsAsync<KvInvalidArgumentException>(() => issues.EditAsync([1], _ => new(4)));
        await Assert.ThrowsAsync<KvInvalidArgumentException>(() => issues.FindAsync(BySlug, []));
    }

    [Fact]
    public async Task TheKeyspaceOfATestIsDroppedWithItsIndexes()
    {
        var keyspace = await node.Cluster.CreateKeyspaceAsync();
        await keyspace.Client.Indexes.CreateAsync(new("users/", "email", new KvIndexField("/email")));
        await using var application = KvClient.Create(keyspace.ConnectionString);
        Assert.Single(await application.Indexes.ListAsync());

        await keyspace.DisposeAsync();

        await Assert.ThrowsAsync<KvNotFoundException>(() => application.Indexes.ListAsync());
    }

    [Fact]
    public async Task EachElementOfAListIsIndexed()
    {
        var issues = await BuildAsync(ByLabel);
        await issues.PutAsync(new(1) { Labels = ["bug", "ui"] });
        await issues.PutAsync(new(2) { Labels = ["ui"] });
        await issues.PutAsync(new(10) { Labels = ["ui", "docs"] });

        var first = await issues.QueryAsync(ByLabel, new() { Equal = ["ui"], Size = 2 });
        var second = await issues.QueryAsync(ByLabel, new() { Equal = ["ui"], Cursor = first.NextCursor });

        Assert.Equal(("1 2", "10", null), (Ids(first), Ids(second), second.NextCursor));
        Assert.Equal("10 2", Ids(await issues.QueryAsync(ByLabel,
            new() { Equal = ["ui"], After = 1, Through = 10, Order = KvScanOrder.Descending })));
        Assert.Equal(1, await issues.CountAsync(ByLabel, new() { StartsWith = "do" }));
        await Assert.ThrowsAsync<KvInvalidArgumentException>(() => issues.FindAsync(ByLabel, ["ui", "1"]));
    }

    [Fact]
    public async Task PropertiesAreIndexedAsTheSerializerStoresThem()
    {
        var byAll = KvIndex.On<Issue>("all", i => i.Status, i => i.Previous, i => i.More!.Owner, i => i.More!.Opened,
            i => i.More!.Due, i => i.More!.Cost, i => i.More!.IsUrgent);
        var issues = await BuildAsync(byAll);
        var more = new Details(Guid.NewGuid(), new DateTime(2026, 1, 2, 3, 4, 5), new DateOnly(2026, 2, 1), 1.5m, true);
        await issues.PutAsync(new(1) { Status = Stage.Closed, More = more });
        await issues.PutAsync(new(2) { Status = Stage.Closed });

        Assert.Equal("/status Text,/previous Integer,/more/owner Uuid,/more/opened Time,/more/due Time,/more/cost Number,/more/isUrgent Boolean",
            string.Join(',', (await _client.Indexes.ListAsync()).Single().Definition.Fields.Select(f => $"{f.Pointer} {f.Type}")));
        Assert.Equal("1", Ids(await issues.QueryAsync(byAll,
            new() { Equal = [Stage.Closed, Stage.Open, more.Owner, more.Opened, more.Due, more.Cost, true] })));
        Assert.Equal(1, await issues.CountAsync(byAll));
        KvIndex<Issue>[] refused = [KvIndex.On<Issue>("a", i => i.Title), KvIndex.On<Issue>("a", i => i.Id + 1),
            KvIndex.On<Issue>("a", i => i.More), KvIndex.On<Issue>("a", i => i.Slug!.Length)];
        Assert.All(refused, index => Assert.Throws<KvInvalidArgumentException>(() => Collection(_client, index)));
    }

    [Fact]
    public async Task AFloatInANullableStructIsFoundByItsOwnValue()
    {
        var byHours = KvIndex.On<Issue>("hours", i => i.Effort!.Value.Hours);
        var issues = await BuildAsync(byHours);
        await issues.PutAsync(new(1) { Effort = new(0.1f) });

        Assert.Equal(1, await issues.CountAsync(byHours, new() { Equal = [0.1f] }));
    }

    [Fact]
    public void APropertyWhoseValuesTheSerializerOmitsIsRefused()
    {
        var sparse = new KvJsonSerializer(new JsonSerializerOptions
        {
            DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingDefault, IgnoreReadOnlyProperties = true,
        });
        var keys = _client.WithSerializer(sparse);
        KvIndex<Issue>[] refused = [KvIndex.On<Issue>("a", i => i.Previous), KvIndex.On<Issue>("a", i => i.Path)];

        Assert.All(refused, index => Assert.Contains("omits",
            Assert.Throws<KvInvalidArgumentException>(() => Collection(keys, index)).Message));
        Assert.Null(Record.Exception(() => Collection(keys, BySlug, KvIndex.On<Issue>("a", i => i.Status))));
    }

    [Fact]
    public async Task AMissingOrChangedIndexIsNoticed()
    {
        await RefusedAsync("Call BuildIndexesAsync", Collection(_client, BySlug).PutAsync(new(1)));
        await BuildAsync(KvIndex.Unique<Issue>("slug", i => i.Slug));

        await RefusedAsync("another definition", Collection(_client, BySlug).PutAsync(new(1)));
        var renamed = Collection(_client, KvIndex.Unique<Issue>("slug", new KvIndexField("/title")));
        await RefusedAsync("another definition", renamed.FindAsync(BySlug, ["crash"]));
        Assert.Equal(KvErrorReason.AlreadyExists, (await RefusedAsync("slug", renamed.BuildIndexesAsync())).Reason);

        await renamed.DropIndexAsync("slug");
        Assert.Empty(await _client.Indexes.ListAsync());
    }

    [Fact]
    public async Task ARecordOfTheWrongShapeStopsTheBuildAndCanBeReplaced()
    {
        var issues = Collection(_client, BySlug);
        await _client.PutAsync(KvKey.Of("issues", 1), "not JSON");
        var failure = await RefusedAsync("issues/i:a1#", issues.BuildIndexesAsync());
        Assert.Equal(KvErrorReason.NotIndexable, failure.Reason);
        Assert.Equal("issues/i:a1#", (await _client.Indexes.DescribeAsync("issues/", "slug")).Failure!.Key.ToString());

        await issues.PutAsync(new(1, "crash"));
        await issues.BuildIndexesAsync();

        Assert.Equal(1, await issues.CountAsync(BySlug));
    }

    [Fact]
    public async Task AQueryInATransactionSeesItsWritesAndConflictsWithAPhantom()
    {
        var issues = await BuildAsync(ByLabel, BySlug);
        foreach (var id in new[] { 1, 2, 3 }) await issues.PutAsync(new(id, $"{id}") { Labels = ["ui"] });
        var query = new KvCollectionQuery { Equal = ["ui"] };
        List<string> seen = [];

        // Start the transaction on the client that has no prefix, to check that the collection still applies its own
        // prefix.
        await node.Cluster.Client.RunAsync(async tx =>
        {
            await issues.DeleteAsync(tx, [1]);
            var view = await _client.JoinAsync(tx);
            view.Delete(KvKey.Of("issues", 2).Range);
            await view.UpdateAsync(KvKey.Of("issues", 4), KvUpdate.JsonMergePatch("""{"id":4,"labels":["ui"]}"""));
            seen.Add($"{Ids(await issues.QueryAsync(tx, ByLabel, query))} of {await issues.CountAsync(tx, ByLabel, query)}");
            if (tx.Attempt == 1) await issues.PutAsync(new(5) { Labels = ["ui"] });
        });

        Assert.Equal(["3 4 of 2", "3 4 5 of 3"], seen);
        Assert.Equal("3 4 5", Ids(await issues.QueryAsync(ByLabel, query)));
    }

    [Fact]
    public async Task ADuplicateInATransactionHasTheExceptionOfTheApiThatWroteIt()
    {
        var issues = await BuildAsync(BySlug);
        await issues.PutAsync(new(3, "3"));

        var taken = await Assert.ThrowsAsync<KvUniqueViolationException>(
            () => _client.RunAsync(tx => issues.PutAsync(tx, new(6, "3"))));
        var refusal = await RefusedAsync("slug",
            _client.RunAsync(tx => tx.Put(KvKey.Of("issues", 6), """{"short/name":"3"}""")));

        Assert.Equal(("slug", "3"), (taken.Index, taken.Values.Single().AsString()));
        Assert.Equal((KvErrorReason.UniqueViolation, "slug", "[\"3\"]"), (refusal.Reason, refusal.Index, refusal.IndexValues));
    }

    [Fact]
    public async Task ATransactionThatLosesTheRaceForAUniqueValueRunsAgain()
    {
        var issues = await BuildAsync(BySlug);

        var owner = await _client.RunAsync(async tx =>
        {
            if (await issues.FindAsync(tx, BySlug, ["crash"]) is { } found) return found.Id;
            await issues.InsertAsync(new(1, "crash"));
            await issues.InsertAsync(tx, new(2, "crash"));
            return 2;
        });

        Assert.Equal(1, owner);
    }

    [Fact]
    public async Task AnIndexBelongsToItsKeyspaceAndCannotBeReadInASnapshot()
    {
        await _client.Keyspaces.CreateAsync("tracker");
        var issues = Collection(_client.Keyspace("tracker"), BySlug);
        await issues.BuildIndexesAsync();
        await issues.PutAsync(new(1, "crash"));

        Assert.Equal(1, await _client.WithKeyspace("tracker").Indexes.CountAsync("issues/", "slug"));
        Assert.Empty(await _client.Indexes.ListAsync());
        await Assert.ThrowsAsync<KvInvalidArgumentException>(
            () => _client.RunAsync(tx => issues.CountAsync(tx, BySlug)));
        var snapshot = await _client.Keyspace("tracker").SnapshotAsync();
        await Assert.ThrowsAsync<KvInvalidArgumentException>(() => issues.QueryAsync(snapshot, BySlug));
    }

    private async Task<KvCollection<Issue>> BuildAsync(params KvIndex<Issue>[] indexes)
    {
        var issues = Collection(_client, indexes);
        await issues.BuildIndexesAsync();
        return issues;
    }

    private static string Ids(KvPage<Issue> page) => string.Join(' ', page.Items.Select(issue => issue.Id));

    private static async Task<KvPreconditionFailedException> RefusedAsync(string cause, Task call)
    {
        var refusal = await Assert.ThrowsAsync<KvPreconditionFailedException>(() => call);
        Assert.Contains(cause, refusal.Message);
        return refusal;
    }
}
