using System.Net;
using System.Net.Sockets;

namespace KvStore.Server.Tests.Transport;

/// <summary>
/// A load balancer that can forget connections. It then acknowledges and discards their data, and never closes them.
/// </summary>
internal sealed class ForgetfulProxy : IDisposable
{
    private readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    private readonly CancellationTokenSource _stop = new();
    private int _accepted, _forgotten;

    public ForgetfulProxy(string target)
    {
        _listener.Start();
        _ = AcceptAsync(IPEndPoint.Parse(target), _stop.Token);
    }

    public string Address => _listener.LocalEndpoint.ToString()!;

    public int Accepted => Volatile.Read(ref _accepted);

    /// <summary>Forgets all open connections, and this many future ones.</summary>
    public void Forget(int future = 0) => Volatile.Write(ref _forgotten, Accepted + future);

    public void Dispose()
    {
        _stop.Cancel();
        _stop.Dispose();
        _listener.Dispose();
    }

    private async Task AcceptAsync(IPEndPoint target, CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
            _ = ServeAsync(await _listener.AcceptTcpClientAsync(stop), target, stop);
    }

    private async Task ServeAsync(TcpClient accepted, IPEndPoint target, CancellationToken stop)
    {
        var number = Interlocked.Increment(ref _accepted);
        using var client = accepted;
        using var server = new TcpClient { NoDelay = true };
        client.NoDelay = true;
        await server.ConnectAsync(target, stop);
        var requests = CopyAsync(client.GetStream(), server.GetStream());
        await Task.WhenAny(requests, CopyAsync(server.GetStream(), client.GetStream()));
        if (IsForgotten()) await requests;

        bool IsForgotten() => number <= Volatile.Read(ref _forgotten);

        async Task CopyAsync(Stream from, Stream to)
        {
            var buffer = new byte[64 << 10];
            while (await from.ReadAsync(buffer, stop) is > 0 and var count)
                if (!IsForgotten()) await to.WriteAsync(buffer.AsMemory(0, count), stop);
        }
    }
}
