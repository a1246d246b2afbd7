using System.Threading.RateLimiting;
using KvStore.Client;
using KvStore.RateLimiting.Internal;
using KvStore.Shared;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.RateLimiting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace KvStore.RateLimiting;

/// <summary>
/// Adds limits that hold across all instances to the rate limiting middleware. The client must be registered
/// separately, with <c>AddKvStoreClient</c>. The response to a request over the limit has a <c>Retry-After</c> header.
/// </summary>
public static class KvStoreRateLimiting
{
    /// <summary>Adds a policy with one limit that all requests share.</summary>
    /// <param name="limiters">The options of the middleware.</param>
    /// <param name="policyName">The name of the policy, which also names its keys.</param>
    /// <param name="permitLimit">The number of requests per window, at least 1.</param>
    /// <param name="window">The length of a window, at least 1 ms.</param>
    /// <exception cref="KvInvalidArgumentException">An argument is outside its limits.</exception>
    public static RateLimiterOptions AddKvStoreLimiter(this RateLimiterOptions limiters, string policyName,
        int permitLimit, TimeSpan window) =>
        limiters.AddKvStoreLimiter(policyName, new KvFixedWindowOptions { PermitLimit = permitLimit, Window = window });

    /// <summary>Adds a policy with a separate limit for each partition, such as each user.</summary>
    /// <param name="limiters">The options of the middleware.</param>
    /// <param name="policyName">The name of the policy, which also names its keys.</param>
    /// <param name="options">The limit and other options.</param>
    /// <param name="partitionBy">Returns the partition of a request. All requests for which it is null or returns null
    /// share one limit.</param>
    /// <exception cref="KvInvalidArgumentException">An option is outside its limits.</exception>
    public static RateLimiterOptions AddKvStoreLimiter(this RateLimiterOptions limiters, string policyName,
        KvFixedWindowOptions options, Func<HttpContext, string?>? partitionBy = null)
    {
        ArgumentNullException.ThrowIfNull(limiters);
        return limiters.AddPolicy(policyName,
            new EndpointPolicy(limiters, Partitioner(policyName, options, partitionBy)));
    }

    /// <summary>Sets the global limiter, which applies to every request in addition to the endpoint's policy.</summary>
    /// <param name="limiters">The options of the middleware.</param>
    /// <param name="name">The name of the limit, which names its keys.</param>
    /// <param name="options">The limit and other options.</param>
    /// <param name="partitionBy">Returns the partition of a request. All requests for which it is null or returns null
    /// share one limit.</param>
    /// <exception cref="KvInvalidArgumentException">An option is outside its limits.</exception>
    public static RateLimiterOptions UseKvStoreGlobalLimiter(this RateLimiterOptions limiters, string name,
        KvFixedWindowOptions options, Func<HttpContext, string?>? partitionBy = null)
    {
        ArgumentNullException.ThrowIfNull(limiters);
        limiters.GlobalLimiter = new GlobalLimiter(Partitioner(name, options, partitionBy));
        return limiters;
    }

    private static Func<HttpContext, RateLimitPartition<string>> Partitioner(string name, KvFixedWindowOptions options,
        Func<HttpContext, string?>? partitionBy)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        ArgumentNullException.ThrowIfNull(options);
        options.Validate();
        return context =>
        {
            var services = context.RequestServices;
            return RateLimitPartition.Get(partitionBy?.Invoke(context) ?? "", partition =>
                new KvFixedWindowRateLimiter(services.GetKvClient(options.ClientName), name, options, partition,
                    services.GetService<ILogger<KvFixedWindowRateLimiter>>()));
        };
    }
}
