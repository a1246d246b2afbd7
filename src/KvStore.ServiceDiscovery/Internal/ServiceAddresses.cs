using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using KvStore.Client;
using KvStore.Client.Recipes;
using Microsoft.Extensions.Logging;

namespace KvStore.ServiceDiscovery.Internal;

/// <summary>
/// Reads the addresses of serving instances, and keeps the last list of each service for use during a cluster outage.
/// The lists are stored here instead of in the providers, because <c>IHttpClientFactory</c> replaces the providers
/// every two minutes. Thread-safe.
/// </summary>
internal sealed class ServiceAddresses(KvServiceRegistry registry, TimeSpan lookupTimeout, ILogger logger)
{
    /// <summary>
    /// The last list of each service. Empty lists are not stored, so requests for arbitrary names cannot make the
    /// dictionary grow.
    /// </summary>
    private readonly ConcurrentDictionary<string, string[]> _lastKnown = new(StringComparer.Ordinal);

    private readonly TimeSpan _lookupTimeout = lookupTimeout > TimeSpan.Zero ? lookupTimeout
        : throw new KvInvalidArgumentException($"LookupTimeout is {lookupTimeout}; it must be greater than 0.");

    /// <summary>Returns the current list, or the last known one if the cluster does not respond in time.</summary>
    public async Task<string[]> LookUpAsync(string service, CancellationToken cancellationToken)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(_lookupTimeout);
        try
        {
            return Remember(service, await registry.ListAsync(service, limit.Token).ConfigureAwait(false));
        }
        catch (Exception e) when (e is KvException { IsTransient: true }
            || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested))
        {
            Log.LookupFailed(logger, service, e);
            return _lastKnown.GetValueOrDefault(service, []);
        }
    }

    public async IAsyncEnumerable<string[]> WatchAsync(string service,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        await foreach (var instances in registry.WatchAsync(service, cancellationToken).ConfigureAwait(false))
            yield return Remember(service, instances);
    }

    private string[] Remember(string service, IEnumerable<KvServiceInstance> instances)
    {
        // Remove duplicates. A crashed instance and its replacement can both be listed with the same address until the
        // old lease expires.
        string[] addresses =
        [
            .. instances.Where(instance => instance.Health == KvServiceHealth.Serving)
                .Select(instance => instance.Address).Distinct(),
        ];
        if (addresses.Length > 0) _lastKnown[service] = addresses;
        else _lastKnown.TryRemove(service, out _);
        return addresses;
    }
}
