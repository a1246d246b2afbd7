using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Server.Tests.Etcd.Data;

namespace KvStore.Server.Tests.Hosting;

/// <summary>
/// etcd's Go client never opens a second connection, so its open streams must not block its other calls.
/// </summary>
public sealed class StreamLimitTests(EtcdNode node) : IClassFixture<EtcdNode>
{
    [Fact]
    [Trait("Category", "Long")]
    public async Task A_connection_with_more_than_1024_streams_serves_further_calls()
    {
        using var channel = OneConnectionTo(node.Node);
        var etcd = new EtcdCaller(channel.CreateCallInvoker());
        var watches = new List<EtcdWatchCall>();
        while (watches.Count < 1100) watches.Add(await WatchAsync(etcd));
        await etcd.PutAsync("a");
        Assert.Single(await watches[0].EventsAsync(1));
        Assert.Single(await watches[^1].EventsAsync(1));
    }

    [Fact]
    public async Task A_stream_beyond_the_limit_is_refused_until_another_has_closed()
    {
        await using var home = new SingleNode { Host = { StreamsPerConnectionMax = 2 } };
        await home.InitializeAsync();
        using GrpcChannel channel = OneConnectionTo(home), other = OneConnectionTo(home);
        var etcd = new EtcdCaller(channel.CreateCallInvoker());
        using EtcdWatchCall first = await WatchAsync(etcd), second = await WatchAsync(etcd), third = etcd.Watch();

        var refused = await Assert.ThrowsAsync<RpcException>(third.NextAsync);
        Assert.Equal(StatusCode.ResourceExhausted, refused.StatusCode);
        Assert.Contains("limit of 2 open streams", refused.Status.Detail, StringComparison.Ordinal);
        Assert.NotNull((await etcd.Maintenance.StatusAsync(new(), EtcdCaller.Patient)).Header);
        using var elsewhere = await WatchAsync(new EtcdCaller(other.CreateCallInvoker()));

        first.Dispose();
        await Patiently.UntilAsync(async () => await Record.ExceptionAsync(() => etcd.KeepAliveAsync()) is null,
            "the closed stream has made room");
    }

    private static async Task<EtcdWatchCall> WatchAsync(EtcdCaller etcd)
    {
        var watch = etcd.Watch();
        await watch.CreateAsync(EtcdWatchCall.Of(EtcdCaller.Key("a")));
        return watch;
    }

    private static GrpcChannel OneConnectionTo(SingleNode target) => GrpcChannel.ForAddress(target.Endpoint,
        new GrpcChannelOptions { HttpHandler = new SocketsHttpHandler { UseProxy = false }, DisposeHttpClient = true });
}
