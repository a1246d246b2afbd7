using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Client;
using KvStore.Node.Memory;
using KvStore.Server.Configuration;
using KvStore.Server.Tests.Etcd.Data;
using KvStore.Simulation.World;
using static KvStore.Server.Tests.Etcd.Data.EtcdCaller;

namespace KvStore.Server.Tests.Memory;

/// <summary>
/// Tests a real node with a memory limit of 256 MiB. A fake gauge lets each test set how much memory appears to be in
/// use.
/// </summary>
public sealed class SmallNodeTests : IAsyncLifetime
{
    private readonly SingleNode _home = new();
    private readonly DrivenGauge _gauge = new() { LimitBytes = 256 << 20, Live = 0.5 };
    private GrpcChannel _channel = null!;

    private EtcdCaller Etcd => new(_channel.CreateCallInvoker());

    public async Task InitializeAsync()
    {
        _home.Options = EtcdNode.WithLongTimeouts(_home.Options);
        _home.Host.Memory = _gauge;
        await _home.InitializeAsync();
        _channel = EtcdNode.Dial(_home.Endpoint);
    }

    public async Task DisposeAsync()
    {
        _channel.Dispose();
        await _home.CrashAsync();
        await _home.DisposeAsync();
    }

    [Fact]
    public async Task Writes_wait_for_memory_while_deletions_reads_and_the_status_work()
    {
        await using var client = await _home.ConnectAsync();
        await client.PutAsync("a/old", "1");
        await client.PutAsync("a/kept", "1");
        await FillAsync(0.85, MemoryLevel.NearlyFull);

        var put = client.PutAsync("a/new", "1").AsTask();
        await client.DeleteAsync("a/old");
        Assert.Null(await client.GetAsync("a/new"));
        AssertShort(await Assert.ThrowsAsync<RpcException>(() => Etcd.PutAsync("a")), "writes that store data");
        var memory = (await client.Cluster.StatusAsync(_home.Options.ClientAddress)).Memory!;
        Assert.Equal((256 << 20, _gauge.ResidentBytes, KvMemoryLevel.NearlyFull),
            (memory.LimitBytes, memory.BytesByUse.Values.Sum(), memory.Level));
        Assert.All((string[])["records", "index", "sessions"], use => Assert.True(memory.BytesByUse[use] > 0, use));

        await FillAsync(0.5, MemoryLevel.Normal);
        await put;
    }

    [Fact]
    public async Task A_full_node_limits_new_streams_but_renews_leases()
    {
        var lease = await Etcd.GrantAsync();
        await FillAsync(0.95, MemoryLevel.Full);
        var streams = Enumerable.Range(0, 32).Select(_ => Etcd.Watch()).ToList();
        foreach (var stream in streams) await stream.CreateAsync(EtcdWatchCall.Of(Key("a")));

        using var further = Etcd.Watch();
        AssertShort(await Assert.ThrowsAsync<RpcException>(further.NextAsync), "only a few calls");
        Assert.Equal([(lease.ID, lease.TTL)], await Etcd.KeepAliveAsync(lease.ID));
        Assert.Empty((await Etcd.RangeAsync(Key("a"))).Kvs);

        foreach (var stream in streams) stream.Dispose();
        await Patiently.UntilAsync(async () =>
        {
            using var stream = Etcd.Watch();
            return await Record.ExceptionAsync(() => stream.CreateAsync(EtcdWatchCall.Of(Key("a")))) is null;
        }, "the closed streams have made room");
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Lists_wait_for_memory_and_one_that_can_never_fit_says_so()
    {
        for (var i = 0; i < 15; i++) await Etcd.PutAsync($"large/{i}", new string('x', 1 << 20));
        var lists = await Task.WhenAll(Enumerable.Range(0, 8)
            .Select(async _ => (await Etcd.RangeAsync(Folder("large"))).Kvs.Count));
        Assert.All(lists, count => Assert.Equal(15, count));
        await FailsAsync(StatusCode.InvalidArgument, "the response would exceed 32 MiB, which is the most that this "
            + "node's memory limit allows; read the interval in pages with a limit, or raise the memory limit",
            Etcd.TxnAsync([.. Enumerable.Repeat(Get(Key("large/0")), 40)]));

        await FillAsync(0.85, MemoryLevel.NearlyFull);
        AssertShort(await Assert.ThrowsAsync<RpcException>(() => Etcd.RangeAsync(Folder("large"))), "may take 8 MiB");
        var page = Folder("large");
        page.Limit = 4;
        Assert.Equal(4, (await Etcd.RangeAsync(page)).Kvs.Count);
    }

    [Fact]
    public async Task The_objects_of_a_compressed_request_are_counted()
    {
        var refusal = await Assert.ThrowsAsync<RpcException>(() => GrpcRequestBodyTests.SendAsync(
            _channel.CreateCallInvoker(), "gzip", GrpcRequestBodyTests.EmptyConditions(500_000)));
        Assert.Contains("too many parts", refusal.Status.Detail, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_writing_transaction_may_return_a_sixteenth_of_the_memory_limit()
    {
        for (var i = 0; i < 16; i++) await Etcd.PutAsync($"large/{i}", new string('x', 1 << 20));
        var page = Folder("large");

        await FailsAsync(StatusCode.InvalidArgument, "the results of the transaction may exceed 16777216 bytes, which "
            + "is the most that this node's memory limit allows; read the values separately and in pages, or raise the "
            + "memory limit", Etcd.TxnAsync(Put("a"), Get(page)));

        page.Limit = 15;
        Assert.Equal(15, (await Etcd.TxnAsync(Put("a"), Get(page))).Responses[1].ResponseRange.Kvs.Count);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task An_etcd_stream_gets_half_of_the_watches_and_a_short_node_admits_no_more()
    {
        const int half = 8192;
        using EtcdWatchCall stream = Etcd.Watch(), other = Etcd.Watch();
        var sending = Task.Run(async () =>
        {
            for (var i = 0; i <= half; i++) await stream.SendAsync(EtcdWatchCall.Of(Key($"{i}")));
        });
        for (var i = 0; i < half; i++) Assert.False((await stream.NextAsync()).Canceled);
        Assert.EndsWith("limit of 8192 watches", (await stream.NextAsync()).CancelReason, StringComparison.Ordinal);
        await sending;
        Assert.False((await other.CreateAsync(EtcdWatchCall.Of(Key("a")))).Canceled);

        await FillAsync(0.85, MemoryLevel.NearlyFull);
        Assert.Contains("short of memory", (await other.CreateAsync(EtcdWatchCall.Of(Key("a")))).CancelReason,
            StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_embedded_node_is_not_charged_for_its_application()
    {
        var embedded = new SingleNode();
        Assert.Contains("expected at least 256MiB", Assert.Throws<ConfigurationException>(() =>
            embedded.Host.Create(embedded.Options with { MemoryMebibytesMax = 255 })).Message,
            StringComparison.Ordinal);
        embedded.Options = embedded.Options with { MemoryMebibytesMax = 256 };
        await embedded.InitializeAsync();
        var report = embedded.Server.Node!.ReportMemory()!;
        await embedded.DisposeAsync();
        Assert.Equal((256 << 20, new MemoryUse("other", 0)), (report.LimitBytes, report.Uses[^1]));
    }

    private Task FillAsync(double live, MemoryLevel level)
    {
        _gauge.Live = live;
        return Patiently.UntilAsync(() => _home.Server.Node!.Memory.Level == level, $"the level is {level}");
    }

    private static void AssertShort(RpcException error, string consequence)
    {
        Assert.Equal(StatusCode.ResourceExhausted, error.StatusCode);
        Assert.StartsWith("etcdserver: node 1 is short of memory", error.Status.Detail, StringComparison.Ordinal);
        Assert.Contains(consequence, error.Status.Detail, StringComparison.Ordinal);
    }
}
