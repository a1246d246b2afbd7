using System.Diagnostics;
using System.Net;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using KvStore.Jepsen.Processes;

namespace KvStore.Jepsen.Requests;

/// <summary>The certificate with which a request is sent to a cluster that uses TLS.</summary>
internal enum Identity
{
    Administrator,
    Node,
    NoCertificate,
}

/// <summary>
/// Sends requests as plain HTTP, also those of gRPC. A gRPC library would refuse to send malformed messages, and would
/// hide a node that misses a deadline by enforcing the deadline itself. Thread-safe.
/// </summary>
/// <param name="rate">The maximum number of requests per second.</param>
internal sealed class Sender(ProcessCluster cluster, int rate) : IDisposable
{
    private const int LargeBytes = 1 << 20, ResponseBytesMax = 16 << 20;

    /// <summary>How much later than its deadline an answer may arrive, which allows for a very busy machine.</summary>
    private static readonly TimeSpan Margin = TimeSpan.FromSeconds(30);

    private static readonly UriCreationOptions Verbatim = new() { DangerousDisablePathAndQueryCanonicalization = true };
    private readonly HttpMessageInvoker[] _clients =
        [.. Enum.GetValues<Identity>().Select(identity => Connect(cluster.Certificates, identity))];
    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private TimeSpan _nextTurn;

    public async Task<Response> SendAsync(Request request, int node, Identity identity,
        CancellationToken cancellationToken)
    {
        await Task.Delay(TakeTurn(), cancellationToken);
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(request.Patience ?? request.Deadline + Margin);
        using var message = MessageOf(request, node, limit.Token);
        using var body = new MemoryStream();
        var (began, isComplete, fault, response) = (_clock.Elapsed, false, (string?)null, (HttpResponseMessage?)null);
        try
        {
            response = await _clients[(int)identity].SendAsync(message, limit.Token);
            var (stream, buffer) = (await response.Content.ReadAsStreamAsync(limit.Token), new byte[16 << 10]);
            while (!isComplete && body.Length < ResponseBytesMax)
            {
                var count = await stream.ReadAsync(buffer, limit.Token);
                body.Write(buffer, 0, count);
                isComplete = count == 0;
            }
        }
        catch (Exception e) when (e is OperationCanceledException or HttpRequestException or IOException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            // A node resets a call at its deadline, and interrupts the upload of a large request that it refuses.
            fault = limit.IsCancellationRequested
                ? request.Patience is null ? $"no answer {Margin.TotalSeconds} s after the deadline" : null
                : _clock.Elapsed - began >= request.Deadline || request.Body?.Length > LargeBytes ? null
                : $"broken stream: {e.GetBaseException().Message}";
        }
        await limit.CancelAsync();
        using (response)
            return new(request, (int)(response?.StatusCode ?? 0), response?.Headers.NonValidated
                .Concat(response.Content.Headers.NonValidated).Concat(response.TrailingHeaders.NonValidated)
                .ToLookup(header => header.Key.ToLowerInvariant(), header => header.Value.ToString())
                .ToDictionary(values => values.Key, values => values.Last()) ?? [], body.ToArray(), isComplete, fault);
    }

    public void Dispose() => Array.ForEach(_clients, client => client.Dispose());

    private static HttpMessageInvoker Connect(ClusterCertificates? certificates, Identity identity)
    {
        var handler = new SocketsHttpHandler { UseProxy = false, AllowAutoRedirect = false, UseCookies = false };
        if (certificates is null) return new(handler);
        handler.SslOptions = certificates.Trust();
        var client = certificates.In(new());
        if (identity != Identity.NoCertificate)
            handler.SslOptions.ClientCertificateContext = SslStreamCertificateContext.Create(identity == Identity.Node
                ? X509Certificate2.CreateFromPemFile(certificates.CertificateFile(1), certificates.KeyFile(1))
                : X509Certificate2.CreateFromPemFile(client.CertificateFile!, client.KeyFile), null, offline: true);
        return new(handler);
    }

    private TimeSpan TakeTurn()
    {
        lock (_clock)
        {
            // Turns that were missed in the last 100 ms are made up for, because timers are coarse.
            var now = _clock.Elapsed;
            _nextTurn = new[] { _nextTurn + (TimeSpan.FromSeconds(1) / rate), now - TimeSpan.FromSeconds(0.1) }.Max();
            return _nextTurn > now ? _nextTurn - now : TimeSpan.Zero;
        }
    }

    private HttpRequestMessage MessageOf(Request request, int node, CancellationToken ended)
    {
        var origin = $"{(cluster.TakesTls ? "https" : "http")}://{cluster.Endpoints[node]}";
        var message = new HttpRequestMessage(request.Verb, new Uri(origin + request.Path, Verbatim))
        {
            Version = request.UsesHttp2 ? HttpVersion.Version20 : HttpVersion.Version11,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = request.Body is not { } body ? null
                : request.StaysOpen ? new OpenContent(body, ended) : new ByteArrayContent(body),
        };
        message.Content?.Headers.TryAddWithoutValidation("content-type", request.ContentType);
        foreach (var (name, value) in request.Headers) message.Headers.TryAddWithoutValidation(name, value);
        return message;
    }

    private sealed class OpenContent(byte[] body, CancellationToken ended) : HttpContent
    {
        protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context) =>
            SerializeToStreamAsync(stream, context, ended);

        protected override async Task SerializeToStreamAsync(Stream stream, TransportContext? context,
            CancellationToken cancellationToken)
        {
            await stream.WriteAsync(body, cancellationToken);
            await stream.FlushAsync(cancellationToken);
            await Task.Delay(Timeout.Infinite, ended).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        protected override bool TryComputeLength(out long length)
        {
            length = 0;
            return false;
        }
    }
}
