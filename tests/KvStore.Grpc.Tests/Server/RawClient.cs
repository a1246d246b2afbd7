using System.Buffers.Binary;
using System.IO.Compression;
using System.Net;
using System.Net.Sockets;
using Google.Protobuf;
using KvStore.Protocol.V1;

namespace KvStore.Grpc.Tests.Server;

/// <summary>
/// Sends requests to kvstore.v1.Kv that no gRPC client would send. It never cancels a call at its deadline, and counts
/// the connections that it opens.
/// </summary>
internal sealed class RawClient : IDisposable
{
    private readonly string _address;
    private readonly HttpMessageInvoker _http;
    private int _connections;

    public RawClient(string address)
    {
        _address = address;
        _http = new HttpMessageInvoker(new SocketsHttpHandler { ConnectCallback = ConnectAsync, UseProxy = false });
    }

    public int Connections => _connections;

    public static byte[] Frame(IMessage message) => Frame(0, message.ToByteArray());

    public static byte[] Frame(byte flag, byte[] payload) => [.. Header(flag, (uint)payload.Length), .. payload];

    public static byte[] Header(byte flag, uint length)
    {
        var header = new byte[5];
        header[0] = flag;
        BinaryPrimitives.WriteUInt32BigEndian(header.AsSpan(1), length);
        return header;
    }

    public static byte[] Gzip(byte[] bytes)
    {
        using var output = new MemoryStream();
        using (var gzip = new GZipStream(output, CompressionLevel.Fastest))
            gzip.Write(bytes);
        return output.ToArray();
    }

    public Task<RawResponse> SendAsync(byte[] body, string method, Action<HttpRequestMessage>? edit = null) =>
        SendAsync(new ByteArrayContent(body), method, edit);

    public async Task<RawResponse> SendAsync(HttpContent body, string method, Action<HttpRequestMessage>? edit = null)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, $"{_address}/kvstore.v1.Kv/{method}")
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = body,
        };
        request.Content.Headers.TryAddWithoutValidation("content-type", "application/grpc");
        edit?.Invoke(request);
        using var response = await _http.SendAsync(request, CancellationToken.None);
        var content = await response.Content.ReadAsByteArrayAsync();
        return new RawResponse((int)response.StatusCode, Find(response, "grpc-status"), Find(response, "grpc-message"),
            ErrorOf(response), content);
    }

    public void Dispose() => _http.Dispose();

    private static Error? ErrorOf(HttpResponseMessage response) =>
        Find(response, "kvstore-error-bin") is { } text
            ? Error.Parser.ParseFrom(Convert.FromBase64String(text.PadRight((text.Length + 3) / 4 * 4, '='))) : null;

    private static string? Find(HttpResponseMessage response, string name) =>
        response.TrailingHeaders.TryGetValues(name, out var values) || response.Headers.TryGetValues(name, out values)
            ? string.Join(",", values) : null;

    private async ValueTask<Stream> ConnectAsync(SocketsHttpConnectionContext context,
        CancellationToken cancellationToken)
    {
        Interlocked.Increment(ref _connections);
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        await socket.ConnectAsync(context.DnsEndPoint, cancellationToken);
        return new NetworkStream(socket, ownsSocket: true);
    }
}
