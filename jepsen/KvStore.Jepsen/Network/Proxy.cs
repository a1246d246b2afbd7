using System.Net;
using System.Net.Sockets;

namespace KvStore.Jepsen.Network;

/// <summary>
/// Listens on a node's advertised port, and forwards each connection to the node through the links that
/// <paramref name="recognize"/> selects.
/// </summary>
/// <param name="listenPort">The advertised port, to which callers connect.</param>
/// <param name="targetPort">The port on which the node listens.</param>
/// <param name="recognize">Identifies the caller, reading as few bytes as possible. Returns null for an unknown
/// caller.</param>
internal sealed class Proxy(int listenPort, int targetPort,
    Func<Socket, CancellationToken, ValueTask<Caller?>> recognize) : IAsyncDisposable
{
    private readonly CancellationTokenSource _stop = new();
    private readonly Socket _listener = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
    private readonly Lock _gate = new();
    private readonly HashSet<Task> _running = [];
    private Task _accepting = Task.CompletedTask;

    /// <exception cref="SocketException">The port is in use.</exception>
    public void Start()
    {
        _listener.Bind(new IPEndPoint(IPAddress.Loopback, listenPort));
        _listener.Listen(512);
        _accepting = AcceptAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        _listener.Dispose();
        await _accepting;
        Task[] running;
        lock (_gate) running = [.. _running];
        await Task.WhenAll(running);
        _stop.Dispose();
    }

    private async Task AcceptAsync()
    {
        while (!_stop.IsCancellationRequested)
        {
            Socket dialled;
            try
            {
                dialled = await _listener.AcceptAsync(_stop.Token);
            }
            catch (Exception e) when (e is OperationCanceledException or ObjectDisposedException)
            {
                return;
            }
            catch (SocketException)
            {
                // The caller disconnected before the connection was accepted.
                continue;
            }

            var serving = ServeAsync(dialled);
            lock (_gate) _running.Add(serving);
            _ = serving.ContinueWith(ended =>
            {
                lock (_gate) _running.Remove(ended);
            }, CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
        }
    }

    private async Task ServeAsync(Socket dialled)
    {
        dialled.NoDelay = true;
        using var target = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp)
        {
            NoDelay = true,
        };
        try
        {
            if (await recognize(dialled, _stop.Token) is not { } caller)
            {
                dialled.Dispose();
                return;
            }

            using var connection = new ProxyConnection(dialled, target, caller.Forth, caller.Back);
            try
            {
                await target.ConnectAsync(new IPEndPoint(IPAddress.Loopback, targetPort), _stop.Token);
            }
            catch (SocketException)
            {
                // The node is down. The caller sees a connection reset instead of a refused connection.
                connection.Abort();
                return;
            }

            await connection.RunAsync(caller.First, _stop.Token);
        }
        catch (Exception e) when (e is SocketException or OperationCanceledException or ObjectDisposedException)
        {
            dialled.Dispose();
        }
    }
}

/// <summary>
/// The two links that a caller's connection uses, and the bytes that were read to identify the caller.
/// </summary>
internal sealed record Caller(Link Forth, Link Back, ReadOnlyMemory<byte> First);
