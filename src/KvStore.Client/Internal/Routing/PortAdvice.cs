using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using KvStore.Protocol;
using KvStore.Protocol.Tls;

namespace KvStore.Client.Internal.Routing;

/// <summary>
/// Asks what listens at an address that does not speak gRPC. The other ports of a node say so, and which port clients
/// use.
/// </summary>
/// <param name="scheme">http or https.</param>
/// <param name="tls">How it speaks TLS.</param>
internal sealed class PortAdvice(string scheme, ClientTls tls)
{
    private const string PortHeader = "KvStore-Port";
    private const string ClientPortHeader = "KvStore-Client-Port";
    /// <summary>A probe includes a TLS handshake, which can take a second on a busy machine.</summary>
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(2);
    /// <summary>How a client of HTTP/2 begins, with settings that are all usual (RFC 9113, 3.4).</summary>
    private static readonly byte[] Beginning =
        [.. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8, 0, 0, 0, 4, 0, 0, 0, 0, 0];

    /// <summary>What to tell the user; null: nothing that is known.</summary>
    /// <param name="address">As <c>host:port</c>.</param>
    public Task<string?> AskAsync(string address) =>
        AskAsync(address, new SocketsHttpHandler
        {
            UseProxy = false, AllowAutoRedirect = false, ConnectTimeout = Patience, ActivityHeadersPropagator = null,
            SslOptions = tls.Options(),
        });

    internal async Task<string?> AskAsync(string address, HttpMessageHandler handler)
    {
        using var http = new HttpClient(handler) { Timeout = Patience };
        using var request = new HttpRequestMessage(HttpMethod.Get, $"{scheme}://{address}/")
        {
            Version = HttpVersion.Version11,
        };
        try
        {
            using var answer =
                await http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead).ConfigureAwait(false);
            if (!answer.Headers.TryGetValues(PortHeader, out var purpose)) return null;
            var clients = answer.Headers.TryGetValues(ClientPortHeader, out var port)
                ? $"; clients use {port.First()}" : "";
            return $"{address} is the port {purpose.First()}{clients}";
        }
        // HttpClient throws the socket's own exception when a connection is reset in the moment it was made.
        catch (Exception e) when (e is HttpRequestException or OperationCanceledException or SocketException)
        {
            return null;
        }
    }

    /// <summary>
    /// Whether a node ends the connection because of the client's certificate. In TLS 1.3 the client's own handshake
    /// has succeeded by then: the node says nothing more than that it ends.
    /// </summary>
    /// <returns>What to tell the user; null: it is something else.</returns>
    public async Task<string?> AskForRefusalAsync(string address)
    {
        if (scheme != "https") return null;
        using var patience = new CancellationTokenSource(Patience);
        var uri = new Uri($"{scheme}://{address}");
        var options = tls.Options();
        options.TargetHost = uri.IdnHost;
        options.ApplicationProtocols = [SslApplicationProtocol.Http2];
        try
        {
            var socket =
                await NodeChannel.ConnectAsync(new DnsEndPoint(uri.IdnHost, uri.Port), patience.Token)
                    .ConfigureAwait(false);
            await using var stream = new SslStream(socket);
            await stream.AuthenticateAsClientAsync(options, patience.Token).ConfigureAwait(false);
            if (await IsEndedAsync(stream, patience.Token).ConfigureAwait(false))
                return tls.Credentials?.Certificate is { } own
                    ? $"{address} does not accept the client's certificate ({own.Subject})"
                    : $"{address} requires a client certificate";
        }
        catch (Exception e) when (e is IOException or SocketException or AuthenticationException
            or OperationCanceledException)
        {
            // Not reached, not trusted, or not in time: the call's own failure says so.
        }
        return null;
    }

    private static async Task<bool> IsEndedAsync(SslStream stream, CancellationToken cancellationToken)
    {
        try
        {
            await stream.WriteAsync(Beginning, cancellationToken).ConfigureAwait(false);
            return await stream.ReadAsync(new byte[1], cancellationToken).ConfigureAwait(false) == 0;
        }
        catch (IOException)
        {
            return true;
        }
    }
}
