using KvStore.Client;
using KvStore.Server.Time;

namespace KvStore.Server.Tests.EndToEnd;

public sealed class BulkLoadTests : IAsyncLifetime
{
    private const int Keys = 512, Unlimited = int.MaxValue;
    private readonly SingleNode _node = new();

    public Task InitializeAsync() => _node.InitializeAsync();

    public Task DisposeAsync() => _node.DisposeAsync();

    [Fact]
    public async Task A_bulk_load_limits_no_background_work_and_completes_beside_other_writes()
    {
        var (admission, start) = (_node.Server.Node!.Admission, new BootTimeSource().Now);
        await using var bulk = await _node.ConnectAsync(transport: KvTransport.Bulk);
        await LoadAsync(bulk, "first/");
        Assert.Equal(Unlimited, admission.PieceBytes(Unlimited, start));

        await using var client = await _node.ConnectAsync();
        await client.PutAsync("other", "1");
        Assert.NotEqual(Unlimited, admission.PieceBytes(Unlimited, start));
        await LoadAsync(bulk, "second/");
        Assert.Equal(Keys, await client.ScanAsync(KvRange.Prefix("second/")).CountAsync());
    }

    [Theory]
    [InlineData(KvTransport.Session)]
    [InlineData(KvTransport.Unary)]
    [InlineData(KvTransport.Bulk)]
    public async Task A_fenced_load_stores_keys_only_while_its_token_holds_the_lock(KvTransport transport)
    {
        await using var client = await _node.ConnectAsync(transport: transport);
        var held = await client.Locks.AcquireAsync("import");
        await client.LoadFencedAsync([new("a/1", "held"), new("a/2", "held")], held.Fence);
        await held.ReleaseAsync();
        await using var next = await client.Locks.AcquireAsync("import");

        await Assert.ThrowsAsync<KvFencedException>(
            () => client.LoadFencedAsync([new("a/1", "late"), new("a/2", "late")], held.Fence));

        Assert.Equal(("held", "held"), (await client.GetStringAsync("a/1"), await client.GetStringAsync("a/2")));
    }

    [Fact]
    public async Task The_rate_limit_covers_loads_through_a_load_balancer_migrations_and_backups()
    {
        const int ValueBytes = 20_000;
        var (limit, value) = (_node.Server.Node!.Admission.Limit, new byte[ValueBytes]);
        await using var bulk = await ConnectThroughBalancerAsync(KvTransport.Bulk);
        await using var client = await ConnectThroughBalancerAsync(KvTransport.Session);
        var migration = await client.Cluster.Migrations.BeginAsync("etcd", "source", baseRevision: 2);
        var range = (await client.Cluster.MapAsync()).Ranges.First(each => each.Keyspace == "default");

        Assert.False(await IsChargedAsync(() => client.LoadAsync([new("a1", value), new("a2", value)])));
        Assert.True(await IsChargedAsync(() => bulk.LoadAsync([new("a1", value), new("a2", value)])));
        Assert.True(await IsChargedAsync(() => bulk.PutAsync("a1", value).AsTask()));
        Assert.True(await IsChargedAsync(() => client.Cluster.Migrations.LoadAsync(migration,
            new(migration.Revision, Skip: 0, [new KvEntry("a", value, 2, 2, 1, default)], Through: 2))));
        Assert.True(await IsChargedAsync(() => client.Cluster.ReadRangeAsync(range).CountAsync().AsTask()));
        Assert.True(await IsChargedAsync(() => client.Cluster.ReadRangeUnorderedAsync(range).CountAsync().AsTask()));

        // Returns whether a transfer counts against the rate limit. The limit is set so low that any bytes charged to
        // it stay visible in limit.Debt until the limit is removed.
        async Task<bool> IsChargedAsync(Func<Task> start)
        {
            Assert.Equal(0, limit.Debt);
            limit.BytesPerSecond = 100;
            var transfer = start();
            await Patiently.UntilAsync(() => transfer.IsCompleted || limit.Debt > ValueBytes / 2, "the bytes are sent");
            var isCharged = limit.Debt > ValueBytes / 2;
            limit.BytesPerSecond = 0;
            await transfer;
            // Reset the debt for the next transfer. While no limit is set, any call of Charge resets it.
            limit.Charge(this, 0, default);
            return isCharged;
        }
    }

    /// <summary>
    /// Connects as if through a load balancer. The client cannot reach the node's advertised address, so it falls back
    /// to unary calls to the configured endpoint.
    /// </summary>
    private Task<KvClient> ConnectThroughBalancerAsync(KvTransport transport)
    {
        var endpoint = _node.Endpoint.Replace("127.0.0.1", "localhost", StringComparison.Ordinal);
        return KvClient.ConnectAsync(endpoint, new KvClientOptions
        {
            Transport = transport, Timeout = Patiently.Limit, ConnectTimeout = Patiently.Limit,
            DialAddress = url => url == endpoint ? url : $"http://{_node.SpareAddress}",
        });
    }

    private static Task LoadAsync(KvClient client, string prefix) => Task.WhenAll(
        Enumerable.Range(0, Keys).Select(i => client.PutAsync($"{prefix}{i}", new byte[1024]).AsTask()));
}
