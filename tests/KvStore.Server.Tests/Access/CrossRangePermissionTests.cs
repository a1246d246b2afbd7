using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Client.Transactions;
using KvStore.Client.Users;
using static KvStore.Server.Tests.Access.UserCluster;

namespace KvStore.Server.Tests.Access;

/// <summary>
/// The groups of this cluster are on two different nodes, so a cross-range transaction involves both nodes.
/// </summary>
public sealed class CrossRangePermissionTests(UserCluster cluster) : IClassFixture<UserCluster>
{
    [Fact]
    public async Task An_index_is_visible_only_to_users_who_may_read_its_whole_prefix()
    {
        var index = new KvIndexDefinition("staff/", "city", new KvIndexField("/city"));
        foreach (var key in (string[])["staff/1", "staff/2"]) await cluster.Root.PutAsync(key, """{"city":"Oslo"}""");
        await cluster.Root.Indexes.CreateAsync(index);
        var readerCertificate = await cluster.AddAsync("staff-reader", On("staff/", KvAccess.Read));
        var reader = cluster.Connect(readerCertificate);
        var ownRange = new KvPermission(KvAccess.ReadWrite, new KvRange("staff/", "staff/2"));
        var partialCertificate = await cluster.AddAsync("staff-partial", ownRange);
        var partial = cluster.Connect(partialCertificate);

        var query = new KvIndexQuery { Equal = ["Oslo"], Size = 1 };
        var cursor = (await reader.Indexes.QueryAsync("staff/", "city", query)).NextCursor;
        var second = await reader.Indexes.QueryAsync("staff/", "city", query with { Cursor = cursor });
        Assert.Equal("staff/2", Assert.Single(second.Items).KeyText);
        await Assert.ThrowsAsync<KvInvalidArgumentException>(
            () => reader.Indexes.QueryAsync("staff/", "city", query with { Cursor = cursor, Equal = ["Rome"] }));
        Assert.Equal(2, await reader.RunAsync(async tx => await reader.Indexes.CountAsync(tx, "staff/", "city")));
        Assert.Equal(index, Assert.Single(await reader.Indexes.ListAsync()).Definition);
        Assert.Empty(await partial.Indexes.ListAsync());
        Func<Task>[] forbidden =
        [
            () => reader.Indexes.CreateAsync(index), () => reader.Indexes.RepairAsync("staff/", "city"),
            () => reader.Indexes.DropAsync("staff/", "city"), () => partial.Indexes.QueryAsync("staff/", "city"),
            () => partial.Indexes.CountAsync("staff/", "city"), () => partial.Indexes.VerifyAsync("staff/", "city"),
            () => partial.Indexes.DescribeAsync("staff/", "city"),
        ];
        foreach (var call in forbidden) await Assert.ThrowsAsync<KvPermissionDeniedException>(call);

        // A query in a transaction returns conditions that detect later changes. A user who may read only part of the
        // prefix must not be able to evaluate these conditions, because the result would reveal when other records
        // change.
        var prefix = Google.Protobuf.ByteString.CopyFromUtf8("staff/");
        var count = await new Protocol.V1.Indexes.IndexesClient(cluster.Dial(readerCertificate))
            .CountAsync(new() { Index = new() { Prefix = prefix, Name = "city" }, Transaction = new() });
        var probe =
            new Protocol.V1.TransactionRequest { AcrossRanges = true, Compares = { count.Conditions.Compares } };
        Assert.Equal(Protocol.V1.ErrorCode.PermissionDenied,
            (await AnyCall.MakeAsync(cluster.Dial(partialCertificate), "Kv/Transaction", probe)).Code);
    }

    [Theory]
    [InlineData(KvTransport.Session)]
    [InlineData(KvTransport.Unary)]
    public async Task One_forbidden_key_refuses_the_whole_transaction_and_is_named(KvTransport transport)
    {
        var (a, h, u) = ($"a/{transport}", $"h/{transport}", $"u/{transport}");
        var app = cluster.Connect(await cluster.AddAsync($"{transport}", On(a), On(h), On(u, KvAccess.Read)),
            options => options.Transport = transport);
        Func<Task>[] forbidden =
        [
            async () => await app.Transaction().AcrossRanges()
                .Then(KvOperation.Put(a, "1"), KvOperation.Put(u, "1"), KvOperation.Put(h, "1")).CommitAsync(),
            () => app.RunAsync(tx => IncrementAsync(tx, a, u, h)),
        ];
        foreach (var call in forbidden)
        {
            var refusal = await Assert.ThrowsAsync<KvPermissionDeniedException>(call);
            Assert.Contains(u, refusal.Message, StringComparison.Ordinal);
            Assert.Equal(KvOutcome.NotApplied, refusal.Outcome);
        }
        await app.RunAsync(async tx =>
        {
            Assert.Equal([null, null, null], await tx.GetAsync([a, h, u]));
            await IncrementAsync(tx, a, h);
        });
        Assert.Equal(["1", "1", null], (await cluster.Root.GetAsync([a, h, u])).Select(entry => entry?.ValueText));
    }

    [Theory]
    [InlineData(KvTransport.Session)]
    [InlineData(KvTransport.Unary)]
    public async Task An_update_needs_to_read_and_write_its_key_and_its_whole_prefix(KvTransport transport)
    {
        var name = $"a/update/{transport}/";
        var app = cluster.Connect(await cluster.AddAsync($"updater-{transport}", On(name + "own"), On(name + "e/0"),
            On(name + "r", KvAccess.Read), On(name + "w", KvAccess.Write)), options => options.Transport = transport);
        (string Key, KvUpdate Update)[] forbidden =
        [
            ("r", KvUpdate.Increment()), ("w", KvUpdate.JsonMergePatch("{}")),
            ("own", KvUpdate.NumberedPut(name + "e/", "v")), ("own", KvUpdate.NumberedPut(name + "w", "v")),
        ];
        foreach (var (key, update) in forbidden)
            await Assert.ThrowsAsync<KvPermissionDeniedException>(() => app.UpdateAsync(name + key, update).AsTask());
        Assert.Equal(1, (await app.UpdateAsync(name + "own", KvUpdate.NumberedPut(name + "own/", "v"))).Number);
    }

    [Theory]
    [InlineData(KvTransport.Session)]
    [InlineData(KvTransport.Unary)]
    public async Task A_load_needs_permission_for_its_later_keys_too(KvTransport transport)
    {
        var (own, other) = ($"a/load/{transport}/1", $"a/load/{transport}/2");
        var app = cluster.Connect(await cluster.AddAsync($"loader-{transport}", On(own)),
            options => options.Transport = transport);
        var refusal =
            await Assert.ThrowsAsync<KvPermissionDeniedException>(() => app.LoadAsync([new(own, "1"), new(other, "2")]));
        Assert.Contains(other, refusal.Message, StringComparison.Ordinal);
        Assert.Null(await cluster.Root.GetAsync(other));
    }

    [Fact]
    public async Task A_blind_increment_needs_permission_to_read_because_its_failure_reveals_the_value()
    {
        var writer = cluster.Connect(await cluster.AddAsync("adder", On("a/add/", KvAccess.Write)));
        await writer.PutAsync("a/add/1", "1");
        await Assert.ThrowsAsync<KvPermissionDeniedException>(
            () => writer.RunAsync(async tx => await tx.AddAsync("a/add/1")));
    }

    [Fact]
    public async Task A_reader_takes_snapshots_of_its_own_keys_and_retries_without_a_reservation()
    {
        var reader = cluster.Connect(
            await cluster.AddAsync("reader", On("a/read/", KvAccess.Read), On("h/read/", KvAccess.Read)));
        var counted = await reader.RunAsync(async tx =>
        {
            var count = await tx.CountAsync("a/read/") + await tx.CountAsync("h/read/");
            if (tx.Attempt <= 4) await cluster.Root.PutAsync($"h/read/{tx.Attempt}", "1");
            return (count, tx.Attempt);
        });
        Assert.Equal((4, 5), counted);
        var snapshot = await reader.SnapshotAsync([KvRange.Prefix("a/read/"), KvRange.Prefix("h/read/")]);
        Assert.Equal(4, await snapshot.CountAsync("h/read/"));
        await Assert.ThrowsAsync<KvPermissionDeniedException>(() => reader.SnapshotAsync());
        await Assert.ThrowsAsync<KvPermissionDeniedException>(
            () => reader.RunAsync(async tx => await tx.GetAsync("u/secret")));
    }

    private static async Task IncrementAsync(IKvTransactionContext tx, params string[] keys)
    {
        foreach (var key in keys) await tx.IncrementAsync(key);
    }
}
