using System.Buffers;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace KvStore.Server.Connections;

/// <summary>
/// Serves HTTP/1.1 and HTTP/2 on one port. With TLS, the handshake selects the version. Without TLS, a Kestrel listener
/// serves only one version, so connections that begin with the HTTP/2 preface are handed to a second listener that has
/// no socket. The choice is made once per connection and adds nothing to the path of a request.
/// </summary>
internal sealed class HttpVersionSwitch
{
    private const int ProbeAfterSeconds = 30, ProbeIntervalSeconds = 5, Probes = 4;
    private ConnectionDelegate? _plainHttp2;

    /// <summary>Must be created before the ports that use it, because Kestrel starts its listeners in order.</summary>
    public HttpVersionSwitch(KestrelServerOptions kestrel) => kestrel.Listen(SocketlessListener.Address, listen =>
    {
        listen.Protocols = HttpProtocols.Http2;
        listen.Use(next => _plainHttp2 = next);
    });

    /// <summary>The time within which a plain-text connection must send its first bytes.</summary>
    public TimeSpan SilenceMax { get; init; } = TimeSpan.FromSeconds(30);

    private static ReadOnlySpan<byte> Http2Preface => "PRI "u8;

    /// <summary>The last middleware of a listener that serves HTTP/1.1 to plain-text connections.</summary>
    public ConnectionDelegate Select(ConnectionDelegate next) => async connection =>
    {
        var isHttp2 = connection.Features.Get<ITlsConnectionFeature>() is null
            ? await BeginsWithPrefaceAsync(connection).ConfigureAwait(false) : false;
        if (isHttp2 is null)
        {
            connection.Abort();
            return;
        }

        if (isHttp2 is false) EnableKeepAlive(connection);
        await (isHttp2 is true ? _plainHttp2! : next)(connection).ConfigureAwait(false);
    };

    /// <summary>
    /// Enables TCP keep-alive. HTTP/1.1 has no pings, so only TCP can detect that the client of an idle watch is gone.
    /// </summary>
    private static void EnableKeepAlive(ConnectionContext connection)
    {
        var socket = connection.Features.GetRequiredFeature<IConnectionSocketFeature>().Socket;
        try
        {
            socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, true);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, ProbeAfterSeconds);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, ProbeIntervalSeconds);
            socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveRetryCount, Probes);
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            // The client has already closed the connection, which Kestrel sees at its first read.
        }
    }

    /// <summary>
    /// Checks for the HTTP/2 preface without consuming any input. Returns null if the connection closes, the client
    /// sends too little in time, or the node is stopping.
    /// </summary>
    private async Task<bool?> BeginsWithPrefaceAsync(ConnectionContext connection)
    {
        using var silence = CancellationTokenSource.CreateLinkedTokenSource(
            connection.Features.GetRequiredFeature<IConnectionLifetimeNotificationFeature>().ConnectionClosedRequested);
        silence.ExpireAfter(SilenceMax);
        var input = connection.Transport.Input;
        try
        {
            while (true)
            {
                var read = await input.ReadAsync(silence.Token).ConfigureAwait(false);
                var received = read.Buffer;
                if (received.Length >= Http2Preface.Length)
                {
                    var isPreface = new SequenceReader<byte>(received).IsNext(Http2Preface);
                    input.AdvanceTo(received.Start);
                    return isPreface;
                }

                input.AdvanceTo(received.Start, received.End);
                if (read.IsCompleted) return null;
            }
        }
        catch (Exception e) when (e is OperationCanceledException or IOException or SocketException)
        {
            return null;
        }
    }
}
