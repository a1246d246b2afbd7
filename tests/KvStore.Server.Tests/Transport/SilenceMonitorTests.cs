using System.Net;
using System.Net.Sockets;
using KvStore.Protocol;
using KvStore.Protocol.Liveness;

namespace KvStore.Server.Tests.Transport;

/// <summary>Drives the monitor's clock and its witnesses, with one real connection whose peer the test plays.</summary>
public sealed class SilenceMonitorTests : IDisposable
{
    private readonly ManualTimeProvider _time = new();
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly List<Socket> _peers = [];
    private readonly SilenceMonitor _monitor;
    private bool _answersWitness = true;
    private int _witnesses;

    public SilenceMonitorTests()
    {
        _listener.Start();
        _monitor = new SilenceMonitor(_ =>
        {
            _witnesses++;
            return _answersWitness ? Task.FromResult(true) : new TaskCompletionSource<bool>().Task;
        }, _time);
    }

    public void Dispose()
    {
        _peers.ForEach(peer => peer.Dispose());
        _listener.Dispose();
    }

    [Fact]
    public async Task A_connection_is_avoided_and_then_reset_if_only_a_new_one_is_answered()
    {
        await using var stream = await ConnectAsync();
        stream.ExpectReply();

        Pass(1.5);
        Assert.Equal((true, false), (_monitor.IsSuspect(this, isAfterTimeout: false), stream.IsClosed));
        Pass(1.5);
        Assert.Equal((1, true), (_witnesses, stream.IsClosed));
    }

    [Fact]
    public async Task A_frozen_node_keeps_its_connection_and_receives_few_handshakes()
    {
        await using var stream = await ConnectAsync();
        stream.ExpectReply();
        _answersWitness = false;

        Pass(60);

        Assert.Equal((5, false), (_witnesses, stream.IsClosed));
    }

    [Fact]
    public async Task A_reply_counts_although_this_process_has_not_read_it()
    {
        await using var stream = await ConnectAsync();
        stream.ExpectReply();
        Pass(2.5);
        _peers[0].Send([1]);
        Assert.True(stream.Socket.Poll(Patiently.Limit, SelectMode.SelectRead));

        Pass(60);

        Assert.False(stream.IsClosed);
    }

    [Fact]
    public async Task A_connection_without_a_ping_is_avoided_only_after_a_timeout()
    {
        await using var stream = await ConnectAsync();
        Assert.False(_monitor.IsSuspect(this, isAfterTimeout: true));

        Pass(60);

        Assert.Equal((0, false), (_witnesses, stream.IsClosed));
        Assert.False(_monitor.IsSuspect(this, isAfterTimeout: false));
        Assert.True(_monitor.IsSuspect(this, isAfterTimeout: true));
    }

    [Fact]
    public async Task A_slow_upload_gets_more_time_and_twice_as_much_when_it_is_repeated()
    {
        foreach (var seconds in (double[])[7, 12.5])
        {
            await using var stream = await ConnectAsync();
            await UploadAsync(stream);
            stream.ExpectReply();

            Pass(seconds - 0.5);
            Assert.False(stream.IsClosed);
            Pass(0.5);
            Assert.True(stream.IsClosed);
        }
    }

    [Fact]
    public async Task An_upload_that_was_answered_long_ago_gives_no_connection_more_time()
    {
        for (var incident = 0; incident < 2; incident++)
        {
            await using var stream = await ConnectAsync();
            await UploadAsync(stream);
            _peers[^1].Send([1]);
            await stream.ReadExactlyAsync(new byte[1]);
            Pass(10);
            stream.ExpectReply();

            Pass(3);

            Assert.True(stream.IsClosed);
        }
    }

    [Fact]
    public async Task A_full_pool_avoids_a_suspect_connection_and_tries_the_others_in_turn_after_timeouts()
    {
        List<CountingHandler> handlers = [];
        using var http = new HttpMessageInvoker(new NodeConnectionPool(() =>
        {
            handlers.Add(new CountingHandler());
            return handlers[^1];
        }, monitor: _monitor));
        List<MonitoredStream> streams = [];
        while (streams.Count < NodeConnectionPool.ConnectionsMax)
        {
            streams.Add(await ConnectAsync(handlers[^1]));
            Pass(0.5);
            if (handlers.Count < NodeConnectionPool.ConnectionsMax) await RepeatCallAsync();
        }
        streams[0].ExpectReply();
        Pass(1.5);

        for (var i = 1; i < handlers.Count; i++) await RepeatCallAsync();

        Assert.Equal([0, 2, 2, 2, 2, 2, 2, 2], handlers.Select(handler => handler.Calls));
        streams.ForEach(stream => stream.Dispose());

        async Task RepeatCallAsync()
        {
            using var request = new HttpRequestMessage { Headers = { { CallHeaders.AfterTimeout, "1" } } };
            using var response = await http.SendAsync(request, CancellationToken.None);
        }
    }

    [Theory, InlineData(1), InlineData(7), InlineData(1000)]
    public async Task Only_frames_that_need_an_acknowledgement_count_as_pings(int bytesPerWrite)
    {
        byte[] ping = Frame(type: 6, flags: 0, new byte[8]);
        byte[] written =
        [
            .. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8, .. Frame(type: 4, flags: 0, []), .. Frame(type: 4, flags: 1, []),
            .. Frame(type: 0, flags: 0, [.. ping, .. new byte[300]]), .. Frame(type: 6, flags: 1, new byte[8]), .. ping,
        ];
        var pings = 0;
        await using var detector = new PingDetector(Stream.Null, () => pings++);

        foreach (var piece in written.Chunk(bytesPerWrite)) await detector.WriteAsync(piece.AsMemory());

        Assert.Equal(2, pings);

        static byte[] Frame(byte type, byte flags, byte[] payload) =>
            [0, (byte)(payload.Length >> 8), (byte)payload.Length, type, flags, 0, 0, 0, 0, .. payload];
    }

    private void Pass(double seconds) => _time.AdvanceTo(_time.Now + TimeSpan.FromSeconds(seconds));

    private async Task UploadAsync(MonitoredStream stream)
    {
        await using var peer = new NetworkStream(_peers[^1]);
        await Task.WhenAll(stream.WriteAsync(new byte[1 << 20].AsMemory()).AsTask(),
            peer.ReadExactlyAsync(new byte[1 << 20]).AsTask());
    }

    /// <summary>Returns a connection on which the peer has replied, and which the monitor has seen once.</summary>
    private async Task<MonitoredStream> ConnectAsync(object? owner = null)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(_listener.LocalEndpoint);
        _peers.Add(await _listener.AcceptSocketAsync());
        var stream = new MonitoredStream(socket, firstReplyMax: null) { IsInHandshake = false };
        _monitor.Add(stream, owner ?? this);
        _peers[^1].Send([1, 2]);
        for (var i = 0; i < 2; i++) await stream.ReadExactlyAsync(new byte[1]);
        Pass(0.5);
        return stream;
    }

    private sealed class CountingHandler : HttpMessageHandler
    {
        public int Calls { get; private set; }

        protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request,
            CancellationToken cancellationToken)
        {
            Calls++;
            return Task.FromResult(new HttpResponseMessage());
        }
    }
}
