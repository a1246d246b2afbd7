using System.Net.Security;
using KvStore.Protocol.Tls;
using KvStore.Server.Connections;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;

#pragma warning disable RS0030 // The time limit of a socket never runs in a simulation.

namespace KvStore.Server.Tls;

/// <summary>
/// Serves TLS on a port of the web host. Where TLS is optional, the first byte distinguishes it from plain text.
/// </summary>
/// <param name="tls">The node's certificate.</param>
/// <param name="name">The port's name in metrics.</param>
/// <param name="callers">Returns whether callers must present a certificate.</param>
/// <param name="plain">Counts the connections without TLS.</param>
/// <param name="handshakes">Limits the concurrent handshakes.</param>
internal sealed class TlsPort(NodeTls tls, string name, Func<CallerCertificate> callers, PlainConnections plain,
    HandshakeLimit handshakes)
{
    /// <summary>Every TLS connection begins with a handshake record (RFC 8446, 5.1).</summary>
    public const byte FirstByte = 22;
    /// <summary>The time within which a connection must send its first byte.</summary>
    private static readonly TimeSpan SilenceMax = TimeSpan.FromSeconds(30);

    public void Guard(ListenOptions listen)
    {
        ConnectionDelegate? behind = null;
        listen.Use(next => connection => ServeAsync(connection, next, behind!));
        listen.UseHttps(new TlsHandshakeCallbackOptions
        {
            OnConnection = context => new(OptionsFor(context.Connection)), HandshakeTimeout = ClientTls.HandshakeMax,
        });
        listen.Use(next => connection =>
        {
            connection.Transport = new FullRecordPipe(connection.Transport);
            return next(connection);
        });
        listen.Use(next => behind = connection =>
        {
            connection.Features.GetRequiredFeature<ThrottledHandshakePipe>().End();
            return next(connection);
        });
    }

    private SslServerAuthenticationOptions OptionsFor(ConnectionContext connection)
    {
        var options = tls.ServerOptions(connection.RemoteEndPoint, callers());
        options.RemoteCertificateValidationCallback = connection.Features.Get<TrustedConnections.Connection>()!
            .Noting(options.RemoteCertificateValidationCallback);
        return options;
    }

    private async Task ServeAsync(ConnectionContext connection, ConnectionDelegate withTls, ConnectionDelegate without)
    {
        using var silence = CancellationTokenSource.CreateLinkedTokenSource(connection.ConnectionClosed);
        silence.CancelAfter(SilenceMax);
        var handshake = handshakes.Begin(connection.Transport, connection.Abort);
        try
        {
            var first = await handshake.ReadFirstAsync(silence.Token).ConfigureAwait(false);
            if (first.Buffer.IsEmpty) return;
            var isTls = first.Buffer.FirstSpan[0] == FirstByte;
            var isHttp = WrongPortResponse.IsHttp(first.Buffer.FirstSpan);
            connection.Transport.Input.AdvanceTo(first.Buffer.Start);
            if (!isTls && tls.Required)
            {
                if (isHttp)
                    await connection.Transport.Output.WriteAsync(WrongPortResponse.TlsOnly).ConfigureAwait(false);
                return;
            }

            if (isTls) connection.Transport = handshake;
            else plain.Count(name);
            connection.Features.Set(handshake);
            silence.CancelAfter(Timeout.InfiniteTimeSpan);
            using var trusted = tls.Connections.Open(connection.Abort);
            connection.Features.Set(trusted);
            await (isTls ? withTls : without)(connection).ConfigureAwait(false);
        }
        catch (Exception e) when (e is OperationCanceledException or ConnectionResetException)
        {
            connection.Abort();
        }
        finally
        {
            handshake.End();
        }
    }
}
