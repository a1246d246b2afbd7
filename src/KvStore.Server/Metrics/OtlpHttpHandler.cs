using Microsoft.Extensions.Logging;

namespace KvStore.Server.Metrics;

/// <summary>
/// Logs failed exports, which the exporter reports only to its event source, and aborts an export when the node stops.
/// It follows no redirects, so metrics and headers reach only the configured receiver.
/// </summary>
internal sealed class OtlpHttpHandler(ILogger logger, CancellationToken stopping)
    : DelegatingHandler(new SocketsHttpHandler { AllowAutoRedirect = false })
{
    protected override HttpResponseMessage Send(HttpRequestMessage request, CancellationToken cancellationToken) =>
        SendAsync(request, cancellationToken).GetAwaiter().GetResult();

    protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request,
        CancellationToken cancellationToken)
    {
        stopping.ThrowIfCancellationRequested();
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, stopping);
        try
        {
            var response = await base.SendAsync(request, either.Token).ConfigureAwait(false);
            if (!response.IsSuccessStatusCode)
                ServerLogMessages.MetricsNotSent(logger, request.RequestUri!,
                    $"HTTP status {(int)response.StatusCode}");
            return response;
        }
        catch (Exception e) when (e is HttpRequestException or OperationCanceledException
            && !stopping.IsCancellationRequested)
        {
            ServerLogMessages.MetricsNotSent(logger, request.RequestUri!,
                e is HttpRequestException ? e.Message : "the request timed out");
            throw;
        }
    }
}
