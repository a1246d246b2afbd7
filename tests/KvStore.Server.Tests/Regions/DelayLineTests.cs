using System.Net;
using System.Net.Sockets;
using KvStore.Server.Regions;

namespace KvStore.Server.Tests.Regions;

public sealed class DelayLineTests
{
    [Fact]
    public async Task A_line_accepts_more_than_the_sockets_hold_before_it_delivers_everything_in_order()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var sender = new TcpClient();
        await sender.ConnectAsync((IPEndPoint)listener.LocalEndpoint);
        using var from = await listener.AcceptSocketAsync();
        using var receiver = new TcpClient();
        await receiver.ConnectAsync((IPEndPoint)listener.LocalEndpoint);
        using var to = await listener.AcceptSocketAsync();
        var sent = new byte[24 << 20];
        new Random(1).NextBytes(sent);

        Task running;
        using (var clock = new PreciseTimer())
        {
            running = new DelayLine(from, to, clock, () => TimeSpan.FromHours(1)).RunAsync(CancellationToken.None);
            await sender.GetStream().WriteAsync(sent).AsTask().WaitAsync(Patiently.Limit);
            sender.Client.Shutdown(SocketShutdown.Send);
            Assert.Equal(0, receiver.Available);
        }

        using var received = new MemoryStream(sent.Length);
        await receiver.GetStream().CopyToAsync(received).WaitAsync(Patiently.Limit);
        await running.WaitAsync(Patiently.Limit);
        Assert.True(sent.AsSpan().SequenceEqual(received.ToArray()));
    }
}
