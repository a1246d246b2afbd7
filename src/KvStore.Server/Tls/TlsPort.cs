using System.Net.Security;
using KvStore.Protocol.Tls;
using KvStore.Server.Hosting;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Https;

namespace KvStore.Server.Tls;

/// <summary>
/// TLS on a port of the web host; where it is not required, beside plain text: the first byte tells them apart.
/// </summary>
/// <param name="tls">The node's.</param>
/// <param name="name">The port's, in metrics.</param>
/// <param name="callers">Whether callers have to show a certificate.</param>
/// <param name="plain">Told of connections without TLS.</param>
internal sealed class TlsPort(NodeTls tls, string name, Func<CallerCertificate> callers, PlainConnections plain)
{
    /// <summary>How each connection with TLS begins: a record of its handshake (RFC 8446, 5.1).</summary>
    public const byte FirstByte = 22;
    /// <summary>For a connection to say anything.</summary>
    private static readonly TimeSpan SilenceMax = TimeSpan.FromSeconds(30);

    public void Guard(ListenOptions listen)
    {
        ConnectionDelegate? behind = null;
        listen.Use(next => connection => ServeAsync(connection, next, behind!));
        listen.UseHttps(new TlsHandshakeCallbackOptions
        {
            OnConnection = context => new(OptionsFor(context.Connection)), HandshakeTimeout = ClientTls.HandshakeMax,
        });
        listen.Use(next => behind = next);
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
        try
        {
            var first = await connection.Transport.Input.ReadAsync(silence.Token).ConfigureAwait(false);
            if (first.Buffer.IsEmpty) return;
            var isTls = first.Buffer.FirstSpan[0] == FirstByte;
            var isHttp = OtherPort.IsHttp(first.Buffer.FirstSpan);
            connection.Transport.Input.AdvanceTo(first.Buffer.Start);
            if (!isTls && tls.Required)
            {
                if (isHttp) await connection.Transport.Output.WriteAsync(OtherPort.TlsOnly).ConfigureAwait(false);
                return;
            }

            if (!isTls) plain.Count(name);
            silence.CancelAfter(Timeout.InfiniteTimeSpan);
            using var trusted = tls.Connections.Open(connection.Abort);
            connection.Features.Set(trusted);
            await (isTls ? withTls : without)(connection).ConfigureAwait(false);
        }
        catch (Exception e) when (e is OperationCanceledException or ConnectionResetException)
        {
            connection.Abort();
        }
    }
}
