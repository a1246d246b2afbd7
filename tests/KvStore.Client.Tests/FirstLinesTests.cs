using KvStore.Client.Elections;
using KvStore.Client.Leases;
using KvStore.Client.Locks;
using KvStore.Client.Transactions;

namespace KvStore.Client.Tests;

/// <summary>
/// Tests that the calls which users of other client libraries would try first compile and behave as expected.
/// </summary>
public sealed class FirstLinesTests
{
    private static readonly CancellationToken Token = new CancellationTokenSource().Token;

    [Fact]
    public async Task The_token_stands_right_after_what_is_required()
    {
        await using var cluster = await FakeCluster.StartAsync(nodes: 1);
        await using var client = await KvClient.ConnectAsync(cluster.Addresses[1], Token);
        await client.PutAsync("a/1", "1", Token);
        Assert.Equal("1", (await client.GetAsync("a/1", Token))?.ValueText);
        Assert.Equal(2, (await client.IncrementAsync("a/1", Token)).Value);
        Assert.Equal(4, (await client.IncrementAsync("a/1", 2, Token)).Value);
        Assert.True((await client.CompareAndSwapAsync("a/1", "4", "5", Token)).Swapped);
        Assert.True((await client.CompareAndDeleteAsync("a/1", "5", Token)).Swapped);
        Assert.False((await client.DeleteAsync("a/1", Token)).Existed);
        Assert.True(
            (await client.Transaction().When(KvCompare.Missing("a/1")).Then(KvOperation.Put("a/1", "6"))
                .CommitAsync(Token)).Succeeded);
        await using var lease = await client.Leases.GrantAsync(TimeSpan.FromMinutes(1), Token);
        Assert.False((await client.Leases.GrantUnattendedAsync(TimeSpan.FromMinutes(1), Token)).IsNone);
    }

    [Fact]
    public async Task Keys_and_values_come_as_the_bytes_that_one_has()
    {
        await using var cluster = await FakeCluster.StartAsync(nodes: 1);
        using var client = new KvClient(cluster.Addresses[1]);
        await client.PutAsync("a"u8, "1"u8);
        Memory<byte> memory = "a"u8.ToArray();
        ReadOnlyMemory<byte> readOnly = memory;
        Assert.Equal("1"u8.ToArray(), (await client.GetAsync(memory))!.Value.Value.ToArray());
        await client.PutAsync(readOnly, memory.Span);
        Assert.Equal("a"u8.ToArray(), (await client.GetAsync(memory.Span))!.Value.Value.ToArray());
        Assert.True((await client.CompareAndSwapAsync("a"u8, "a"u8, "2"u8)).Swapped);
        Assert.True((await client.CompareAndDeleteAsync(memory, "2"u8.ToArray().AsMemory())).Swapped);
    }

    [Fact]
    public async Task A_prefix_is_an_interval()
    {
        await using var cluster = await FakeCluster.StartAsync(nodes: 1);
        await using var client = await cluster.ConnectAsync(KvTransport.Session);
        foreach (var key in (string[])["user/1", "user/2", "users"]) await client.PutAsync(key, key);
        Assert.Equal(["user/1", "user/2"], await client.ScanAsync("user/").Select(user => user.KeyText).ToListAsync());
        Assert.Equal(["user/1"],
            await client.ScanAsync("user/", new() { Limit = 1 }).Select(user => user.KeyText).ToListAsync());
        Assert.Equal(3, await client.ScanAsync("user", Token).CountAsync());
        Assert.Equal(3, await client.ScanAsync(KvRange.All, Token).CountAsync());
    }

    [Fact]
    public async Task Many_keys_are_read_at_once_in_their_order()
    {
        await using var cluster = await FakeCluster.StartAsync(nodes: 1);
        await using var client = await cluster.ConnectAsync(KvTransport.Session);
        await client.PutAsync("a", "1");
        await client.PutAsync("z", "2");
        Assert.Equal(["2", null, "1"], (await client.GetAsync(["z", "none", "a"])).Select(entry => entry?.ValueText));
        Assert.Equal(["1"], (await client.GetAsync(new List<string> { "a" }, Token)).Select(entry => entry?.ValueText));
        Assert.Equal(["1"],
            (await client.GetAsync(new KvBytes[] { "a"u8 }, new() { Consistency = KvConsistency.Stale })).Select(
                entry => entry?.ValueText));
        await Assert.ThrowsAsync<KvInvalidArgumentException>(
            () => client.GetAsync(["a", ""], new KvReadOptions { Consistency = KvConsistency.Stale }));
        Assert.Equal("1", await client.GetStringAsync("a"));
        Assert.Null(await client.GetStringAsync("none", Token));
    }

    [Fact]
    public async Task A_lease_stands_for_its_id_and_a_lock_or_leadership_for_its_fence()
    {
        await using var lease = new KvLease(new KvLeaseId(7), TimeSpan.FromMinutes(1));
        await using var held = new KvLock("job", 3);
        await using var leadership = new KvLeadership(new KvLock("chief", 4));
        Assert.Equal(new KvLeaseId(7), new KvWriteOptions { Lease = lease }.Lease);
        Assert.Equal(new KvFence("job", 3), new KvWriteOptions { Fence = held }.Fence);
        Assert.Equal(new KvFence("chief", 4), new KvWriteOptions { Fence = leadership }.Fence);
        _ = KvOperation.Put("a", "1", lease);
        _ = KvCompare.Lease("a").EqualTo(lease);
    }

    [Fact]
    public async Task Options_without_their_type_mean_options_as_ever()
    {
        await using var cluster = await FakeCluster.StartAsync(nodes: 1);
        await using var client =
            await KvClient.ConnectAsync(cluster.Addresses[1], new() { Timeout = TimeSpan.FromMinutes(1) });
        await client.PutAsync("a", "1", new() { Timeout = TimeSpan.FromMinutes(1) });
        Assert.NotNull(await client.GetAsync("a", new() { Consistency = KvConsistency.Stale }));
        Assert.NotNull(await client.GetAsync("a", default));
        Assert.NotNull(await client.GetAsync("a", cancellationToken: default));
        await client.DeleteAsync("a", new() { Timeout = TimeSpan.FromMinutes(1) });
        Assert.Empty(await client.ScanAsync(default, new() { Limit = 1 }).ToListAsync());
    }

    [Theory]
    [InlineData(KvTransport.Session)]
    [InlineData(KvTransport.Unary)]
    public async Task A_result_that_is_awaited_twice_says_so(KvTransport transport)
    {
        await using var cluster = await FakeCluster.StartAsync(nodes: 1);
        await using var client = await cluster.ConnectAsync(transport);
        for (var round = 0; round < 100; round++)
        {
            await client.PutAsync("a", "1");
            var call = client.GetAsync("a");
            Assert.Equal("1", (await call)?.ValueText);
            var error = await Assert.ThrowsAsync<InvalidOperationException>(async () => await call);
            Assert.Contains("already awaited", error.Message, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task Of_two_that_await_an_unfinished_call_one_is_told()
    {
        await using var cluster = await FakeCluster.StartAsync(nodes: 1);
        await using var client = await cluster.ConnectAsync(KvTransport.Session);
        await client.PutAsync("a", "1");
        using var mayAnswer = new ManualResetEventSlim();
        cluster.Node(1).OnBatch = () => mayAnswer.Wait(TimeSpan.FromMinutes(1));
        var call = client.GetAsync("a");
        var first = AwaitAsync(call);
        Assert.Equal("awaited", await AwaitAsync(call));
        mayAnswer.Set();
        Assert.Equal("1", await first);
    }

    private static async Task<string?> AwaitAsync(ValueTask<KvEntry?> call)
    {
        try
        {
            return (await call)?.ValueText;
        }
        catch (InvalidOperationException e) when (e.Message.Contains("already awaited", StringComparison.Ordinal))
        {
            return "awaited";
        }
    }
}
