using System.Net;

namespace KvStore.Jepsen.Limits;

/// <summary>
/// Repeats an HTTP request while the cluster is unavailable or misses its deadline, which a busy machine can cause. It
/// does not repeat a request that was refused for lack of memory.
/// </summary>
internal sealed class TransientRetries(int attemptsMax, TimeSpan backoff)
    : DelegatingHandler(new SocketsHttpHandler { UseProxy = false, EnableMultipleHttp2Connections = true })
{
    protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request,
        CancellationToken cancellationToken)
    {
        for (var attempt = 1; ; attempt++)
        {
            var response = await base.SendAsync(request, cancellationToken);
            if (response.StatusCode is not (HttpStatusCode.ServiceUnavailable or HttpStatusCode.GatewayTimeout)
                || attempt == attemptsMax || (await response.Content.ReadAsStringAsync(cancellationToken))
                    .Contains("memory", StringComparison.Ordinal))
                return response;
            response.Dispose();
            await Task.Delay(backoff, cancellationToken);
        }
    }
}
