using System.Threading.RateLimiting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.RateLimiting;

namespace KvStore.RateLimiting.Internal;

/// <summary>A named policy of the middleware that adds <c>Retry-After</c> to its rejections.</summary>
internal sealed class EndpointPolicy(RateLimiterOptions middleware,
    Func<HttpContext, RateLimitPartition<string>> partitioner) : IRateLimiterPolicy<string>
{
    /// <summary>The middleware calls this instead of the application's callback, so it forwards the call.</summary>
    public Func<OnRejectedContext, CancellationToken, ValueTask> OnRejected => (rejected, cancellationToken) =>
    {
        RetryAfterHeader.Add(rejected.HttpContext.Response, rejected.Lease);
        return middleware.OnRejected?.Invoke(rejected, cancellationToken) ?? ValueTask.CompletedTask;
    };

    public RateLimitPartition<string> GetPartition(HttpContext httpContext) => partitioner(httpContext);
}
