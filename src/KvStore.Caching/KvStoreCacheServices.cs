using KvStore.Shared;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;

namespace KvStore.Caching;

/// <summary>Registers the distributed cache for dependency injection.</summary>
public static class KvStoreCacheServices
{
    /// <summary>
    /// Adds a <see cref="KvDistributedCache"/> as the application's <see cref="IDistributedCache"/>, which session
    /// state and <c>HybridCache</c> then use. It takes precedence over a cache that was added earlier. The client must
    /// be registered separately, with <c>AddKvStoreClient</c>.
    /// </summary>
    /// <param name="services">The service collection.</param>
    /// <param name="configure">An optional callback that sets the options.</param>
    public static IServiceCollection AddKvStoreCache(this IServiceCollection services,
        Action<KvCacheOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        services.AddOptions<KvCacheOptions>().Configure(options => configure?.Invoke(options));
        return services.AddSingleton<IDistributedCache>(provider =>
        {
            var options = provider.GetRequiredService<IOptions<KvCacheOptions>>().Value;
            return new KvDistributedCache(provider.GetKvClient(options.ClientName), options,
                provider.GetService<TimeProvider>(),
                provider.GetService<ILogger<KvDistributedCache>>() ?? NullLogger<KvDistributedCache>.Instance);
        });
    }
}
