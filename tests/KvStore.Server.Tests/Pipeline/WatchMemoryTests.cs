using System.Net;
using System.Net.Sockets;
using System.Text;
using KvStore.Node;

namespace KvStore.Server.Tests.Pipeline;

/// <summary>The memory of idle HTTP watches. These tests run alone, because they measure the whole heap.</summary>
[Collection(nameof(WatchMemoryTests))]
[CollectionDefinition(nameof(WatchMemoryTests), DisableParallelization = true)]
public sealed class WatchMemoryTests(PipelineNode node) : IClassFixture<PipelineNode>, IDisposable
{
    private const int Watches = 400;

    /// <summary>
    /// The allowance for the memory that the client and server ends of one HTTP/1.1 connection use. The node does not
    /// count that memory per watch, because its connection limit already bounds it.
    /// </summary>
    private const int ConnectionBytes = 8 << 10;

    private readonly List<Socket> _sockets = [];

    public void Dispose() => _sockets.ForEach(socket => socket.Dispose());

    [Fact]
    public void A_node_with_512_MiB_has_room_for_7000_watches() =>
        Assert.InRange(MemoryPlan.For(512L << 20).HttpStreamBytes / MemoryPlan.BytesPerHttpStream, 7000, long.MaxValue);

    [Fact]
    public async Task An_idle_watch_retains_no_more_than_the_node_counts()
    {
        var memory = node.Home.Server.Node!.Memory;
        // The first watch creates the state that all watches share.
        await OpenWatchAsync();
        var (heapBefore, countedBefore) = (GC.GetTotalMemory(forceFullCollection: true), memory.StreamBytes);

        for (var i = 0; i < Watches; i++) await OpenWatchAsync();

        var retained = (GC.GetTotalMemory(forceFullCollection: true) - heapBefore) / Watches;
        var counted = (memory.StreamBytes - countedBefore) / Watches;
        Assert.True(retained <= counted + ConnectionBytes, $"A watch retains {retained} bytes, and counts {counted}.");
    }

    /// <summary>Uses a bare socket, because the buffers of an HTTP client would be on the same heap.</summary>
    private async Task OpenWatchAsync()
    {
        using var limit = new CancellationTokenSource(Patiently.Limit);
        var (server, status) = (new Uri(node.Home.Endpoint).Authority, new byte["HTTP/1.1 200".Length]);
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        _sockets.Add(socket);
        await socket.ConnectAsync(IPEndPoint.Parse(server), limit.Token);
        await using var stream = new NetworkStream(socket, ownsSocket: false);
        await stream.WriteAsync(
            Encoding.ASCII.GetBytes($"GET /v1/keyspaces/default/watch?key=a HTTP/1.1\r\nHost: {server}\r\n\r\n"),
            limit.Token);
        await stream.ReadExactlyAsync(status, limit.Token);
        Assert.Equal("HTTP/1.1 200", Encoding.ASCII.GetString(status));
    }
}
