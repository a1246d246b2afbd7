using System.Threading.RateLimiting;
using Microsoft.AspNetCore.Http;

namespace KvStore.RateLimiting.Internal;

/// <summary>
/// A global limiter of the middleware that adds <c>Retry-After</c> to its rejections. It does not use
/// <c>OnRejected</c>, because the application may replace that callback.
/// </summary>
internal sealed class GlobalLimiter(Func<HttpContext, RateLimitPartition<string>> partitioner)
    : PartitionedRateLimiter<HttpContext>
{
    private readonly PartitionedRateLimiter<HttpContext> _partitions = PartitionedRateLimiter.Create(partitioner);

    public override RateLimiterStatistics? GetStatistics(HttpContext resource) => _partitions.GetStatistics(resource);

    /// <summary>A rejection here is not final, because the middleware then acquires asynchronously.</summary>
    protected override RateLimitLease AttemptAcquireCore(HttpContext resource, int permitCount) =>
        _partitions.AttemptAcquire(resource, permitCount);

    protected override async ValueTask<RateLimitLease> AcquireAsyncCore(HttpContext resource, int permitCount,
        CancellationToken cancellationToken)
    {
        var lease = await _partitions.AcquireAsync(resource, permitCount, cancellationToken).ConfigureAwait(false);
        RetryAfterHeader.Add(resource.Response, lease);
        return lease;
    }

    protected override void Dispose(bool disposing)
    {
        if (disposing) _partitions.Dispose();
        base.Dispose(disposing);
    }

    protected override ValueTask DisposeAsyncCore() => _partitions.DisposeAsync();
}
