using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using KvStore.Server.Connections;
using KvStore.Server.Tests.Access;
using KvStore.Server.Tls;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.Server.Tests.Tls;

public sealed class HandshakeLimitTests(UserCluster cluster) : IClassFixture<UserCluster>
{
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task Unfinished_handshakes_do_not_fill_a_port(int bytesSent)
    {
        var address = cluster.Homes[bytesSent].Options.HttpAddress;
        var portMax = OpenFiles.SmallPortMax(OpenFiles.ConnectionsMax(OpenFiles.Max()));
        var idle = new List<Socket>();
        try
        {
            while (idle.Count < portMax)
            {
                idle.Add(new Socket(SocketType.Stream, ProtocolType.Tcp));
                await idle[^1].ConnectAsync(IPEndPoint.Parse(address));
                if (bytesSent > 0) await idle[^1].SendAsync(new[] { TlsPort.FirstByte });
            }
            await Patiently.UntilAsync(() => Open() <= portMax / 2, "the node has closed half of the connections");
            Assert.Equal("ok\n", await cluster.Http(null).GetStringAsync(new Uri($"https://{address}/healthz")));
            Assert.InRange(Open(), portMax / 4, portMax / 2);
        }
        finally
        {
            idle.ForEach(socket => socket.Dispose());
        }

        int Open() => idle.Count(socket => !socket.Poll(0, SelectMode.SelectRead));
    }

    [Fact]
    public async Task A_handshake_holds_its_turn_only_while_it_computes()
    {
        var limit = new HandshakeLimit("port", computingMax: 1, idleMax: 10, NullLogger.Instance);
        var (first, second, third) = (await BeginAsync(), await BeginAsync(), await BeginAsync());
        first.AdvanceTo((await first.ReadAsync()).Buffer.End);
        var queued = second.ReadAsync().AsTask();
        Assert.False(queued.IsCompleted);

        var awaitingClient = first.ReadAsync().AsTask();
        await queued.WaitAsync(Patiently.Limit);
        queued = third.ReadAsync().AsTask();
        Assert.False(queued.IsCompleted);
        second.End();
        await queued.WaitAsync(Patiently.Limit);
        Assert.False(awaitingClient.IsCompleted);

        async Task<ThrottledHandshakePipe> BeginAsync()
        {
            var pipe = new Pipe();
            await pipe.Writer.WriteAsync(new[] { TlsPort.FirstByte });
            return limit.Begin(new Loopback(pipe.Reader, pipe.Writer), () => Assert.Fail("no connection is closed"));
        }
    }

    private sealed record Loopback(PipeReader Input, PipeWriter Output) : IDuplexPipe;
}
