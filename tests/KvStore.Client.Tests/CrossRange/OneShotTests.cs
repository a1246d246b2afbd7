using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Client.Transactions;
using static KvStore.Client.Transactions.KvOperation;
using V1 = KvStore.Protocol.V1;

namespace KvStore.Client.Tests.CrossRange;

public sealed class OneShotTests(SingleNode node) : CrossRangeTest(node)
{
    [Fact]
    public async Task Only_a_transaction_that_leaves_its_prefix_is_sent_across_ranges()
    {
        var calls = new RecordedCalls();
        await using var client = Connect(calls, KvTransport.Unary);
        (KvOperation[] Operations, bool Crosses)[] cases =
        [
            ([Put("a/1", ""), Put("u/1", "")], true),
            ([Put("a/1", ""), Delete(KvRange.Prefix("a/2")), Count(KvRange.Prefix("a/"))], false),
            ([Put("a/1", ""), Count(new KvRange("a/", "a1"))], true),
            ([Count(KvRange.From("a/"))], true),
            ([Count(KvRange.All)], true),
            ([Put("a", ""), Put("ab", "")], true),
            ([Put("a", ""), Nested([], [Count(KvRange.Single("a"))], [])], false),
            ([Put("a/1", ""), Nested([], [], [Delete("u/1")])], true),
            ([Put("a/1", ""), Nested([KvCompare.Exists("u/1")], [], [])], true),
            ([Update("a/last", KvUpdate.NumberedPut("a/log/", ""))], false),
            ([Update("a/last", KvUpdate.NumberedPut("u/log/", ""))], true),
            ([Update("h", KvUpdate.NumberedPut("h", ""))], true),
        ];

        foreach (var (operations, _) in cases) await client.Transaction().Then(operations).CommitAsync();
        await client.Keyspace("etcd").Transaction().Then(Get("a/1"), Get("u/1")).CommitAsync();

        Assert.Equal([.. cases.Select(each => each.Crosses), false],
            calls.Of<V1.TransactionRequest>().Select(call => call.Request.AcrossRanges));
    }

    [Theory]
    [InlineData(KvTransport.Session)]
    [InlineData(KvTransport.Unary)]
    public async Task A_condition_in_any_group_selects_the_branch_of_all_groups(KvTransport transport)
    {
        await using var client = await Node.ConnectAsync(transport: transport);
        var claim = client.Transaction().When(KvCompare.Missing("h"), KvCompare.Missing("u"))
            .Then(Put("u", "1"), Put("a", "1")).Else(Put("o", "taken"), Get("u"));
        Assert.True((await claim.CommitAsync()).Succeeded);
        Assert.Equal("a=1 u=1", await StoredAsync());
        var second = await claim.CommitAsync();
        Assert.Equal((false, "1"), (second.Succeeded, second.Get(1).Entry?.ValueText));
        Assert.Equal("a=1 o=taken u=1", await StoredAsync());
    }

    [Fact]
    public async Task Nested_transactions_and_intervals_span_ranges()
    {
        await StoreAsync("1", "a", "h", "o", "u");
        var result = await Across().When(KvCompare.Value(KvRange.All).EqualTo("1")).Then(
            Get(KvRange.All, limit: 3, KvScanOrder.Descending),
            Nested([KvCompare.Missing(new KvRange("b", "p"))], [Put("b", "wrong")],
                [Delete(new KvRange("h", "p"), KvPrevious.Returned), Put("z", "2")]),
            Count(KvRange.All)).CommitAsync();
        Assert.Equal(["u", "o", "h"], result.Get(0).Entries.Select(entry => entry.KeyText));
        Assert.True(result.Get(0).More);
        Assert.False(result.Nested(1).Succeeded);
        var deleted = Assert.IsType<KvDeleteResult>(result.Nested(1).Results[0]);
        Assert.Equal(["h", "o"], deleted.Previous.Select(entry => entry.KeyText));
        Assert.Equal(3, result.Get(2).Count);
        Assert.Equal("a=1 u=1 z=2", await StoredAsync());
    }

    [Fact]
    public async Task UnchangedSince_detects_a_key_that_was_created_and_deleted()
    {
        var revision = (await Client.PutAsync("u/1", "1")).Revision;
        var guarded = Across().When(KvCompare.UnchangedSince(KvRange.Prefix("u/"), revision)).Then(Put("a", "1"));
        await Client.PutAsync("v", "outside the interval");
        Assert.True((await guarded.CommitAsync()).Succeeded);
        await Client.PutAsync("u/2", "1");
        await Client.DeleteAsync("u/2");
        Assert.False((await guarded.CommitAsync()).Succeeded);
        Assert.True((await Client.Transaction().When(KvCompare.UnchangedSince("u/1", revision)).CommitAsync())
            .Succeeded);
    }

    [Fact]
    public async Task Invalid_transactions_are_refused_with_nothing_applied()
    {
        var mebibyte = new byte[1 << 20];
        KvTransaction[] invalid =
        [
            Across().When(KvCompare.UnchangedSince(KvRange.All, 1)).Then(Put("a", "1")),
            Across().Then(Put("a", "1"), Put("u", "1"), Delete(KvRange.From("o"))),
            Across().Then(Put("a", "1"), Put("u", new byte[2 << 20])),
            Across().Then(Put("a", mebibyte), Put("h", mebibyte), Put("o", mebibyte), Put("u", mebibyte)),
        ];
        foreach (var transaction in invalid)
        {
            var refusal = await Assert.ThrowsAsync<KvInvalidArgumentException>(
                async () => await transaction.CommitAsync());
            Assert.Equal(KvOutcome.NotApplied, refusal.Outcome);
        }
        Assert.Equal("", await StoredAsync());
    }

    [Fact]
    public async Task The_limit_of_the_results_applies_to_the_sum_of_all_groups()
    {
        string[] keys = ["a", "h", "o", "u"];
        foreach (var key in keys) await Client.PutAsync(key, new byte[1 << 20]);
        var refusal = await Assert.ThrowsAsync<KvInvalidArgumentException>(
            async () => await Across().Then(Put("b", "1"), Put("v", "1")).Then(keys.Select(key => Get(key)))
                .CommitAsync());
        Assert.Equal(KvOutcome.NotApplied, refusal.Outcome);
        Assert.Equal(4, await Client.CountAsync(KvRange.All));
    }

    [Fact]
    public async Task An_operation_that_fails_in_one_group_applies_nothing_in_the_others()
    {
        var lease = await Client.Leases.GrantUnattendedAsync(Hour);
        await Client.Leases.RevokeAsync(lease);
        await Assert.ThrowsAsync<KvLeaseNotFoundException>(
            async () => await Across().Then(Put("a", "1"), Put("u", "1", lease)).CommitAsync());
        await Assert.ThrowsAsync<KvPreconditionFailedException>(
            async () => await Across().Then(Put("a", "1"), SetTimeToLive("u", Hour)).CommitAsync());
        Assert.Equal("", await StoredAsync());
    }

    /// <summary>
    /// The test uses the generated gRPC client, because the SDK cannot give a nested transaction its own keyspace.
    /// </summary>
    [Fact]
    public async Task A_nested_transaction_in_another_keyspace_is_refused()
    {
        var put = new V1.TransactionOperation { Put = new() { Key = ByteString.CopyFromUtf8("second keyspace") } };
        var nested = new V1.TransactionOperation { Transaction = new() { Keyspace = "etcd", Success = { put } } };
        var request = new V1.TransactionRequest { AcrossRanges = true, Success = { Put("a", "1").Message, nested } };
        using var channel = GrpcChannel.ForAddress(Node.Endpoint);
        var refusal = await Assert.ThrowsAsync<RpcException>(
            () => new V1.Kv.KvClient(channel).TransactionAsync(request).ResponseAsync);
        Assert.Equal(StatusCode.InvalidArgument, refusal.StatusCode);
        Assert.Equal("", await StoredAsync());
        Assert.Null(await Client.Keyspace("etcd").GetAsync("second keyspace"));
    }

    [Fact]
    public async Task A_transaction_stays_in_its_keyspace()
    {
        var other = Client.Keyspace("etcd");
        await other.Transaction().Then(Put("a", "1"), Put("u", "1")).CommitAsync();
        Assert.Equal("a=1 u=1", await other.RunAsync(tx => TextAsync(tx.ScanAsync(KvRange.All))));
        Assert.Equal("a=1 u=1", await TextAsync((await other.SnapshotAsync()).ScanAsync(KvRange.All)));
        Assert.Equal("", await StoredAsync());
        var unknown = Client.Keyspace("unknown");
        await Assert.ThrowsAsync<KvNotFoundException>(() => unknown.RunAsync(async tx => await tx.GetAsync("a")));
        await Assert.ThrowsAsync<KvNotFoundException>(() => unknown.SnapshotAsync());
    }
}
