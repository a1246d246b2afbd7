using System.Globalization;
using System.Threading.RateLimiting;
using Microsoft.AspNetCore.Http;
using Microsoft.Net.Http.Headers;

namespace KvStore.RateLimiting.Internal;

/// <summary>Tells the sender of a rejected request when the window closes.</summary>
internal static class RetryAfterHeader
{
    /// <summary>
    /// Adds the header if the lease has a retry time. The header is added only when the response starts, so that a
    /// header from the application's <c>OnRejected</c> takes precedence.
    /// </summary>
    public static void Add(HttpResponse response, RateLimitLease lease)
    {
        if (response.HasStarted || !lease.TryGetMetadata(MetadataName.RetryAfter, out var wait)) return;
        var seconds = Math.Max(1, (long)Math.Ceiling(wait.TotalSeconds));
        response.OnStarting(() =>
        {
            response.Headers.TryAdd(HeaderNames.RetryAfter, seconds.ToString(CultureInfo.InvariantCulture));
            return Task.CompletedTask;
        });
    }
}
