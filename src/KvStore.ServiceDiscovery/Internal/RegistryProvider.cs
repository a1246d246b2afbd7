using KvStore.Client;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Primitives;
using Microsoft.Extensions.ServiceDiscovery;

namespace KvStore.ServiceDiscovery.Internal;

/// <summary>
/// Provides the serving instances of one service. The first call reads them and starts a watch. Later calls use the
/// latest list from that watch, so they also succeed while the cluster is unavailable. The framework never calls
/// <see cref="PopulateAsync"/> concurrently.
/// </summary>
/// <param name="schemes">The acceptable URL schemes in order of preference, or none to accept every scheme.</param>
internal sealed class RegistryProvider(ServiceAddresses registry, string service, IReadOnlyList<string> schemes,
    ILogger logger) : IServiceEndpointProvider
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);

    private readonly CancellationTokenSource _stop = new();
    private volatile Listing? _listing;
    private Task _watching = Task.CompletedTask;

    public async ValueTask PopulateAsync(IServiceEndpointBuilder endpoints, CancellationToken cancellationToken)
    {
        // Do nothing if an earlier provider, such as the configuration provider, has already resolved the name.
        if (endpoints.Endpoints.Count > 0) return;
        if (_listing is null)
        {
            _listing = new(await registry.LookUpAsync(service, cancellationToken).ConfigureAwait(false));
            _watching = WatchAsync(_stop.Token);
        }
        var listing = _listing;
        endpoints.AddChangeToken(new CancellationChangeToken(listing.Replaced.Token));
        foreach (var endpoint in WithPreferredScheme([.. Parse(listing.Addresses)])) endpoints.Endpoints.Add(endpoint);
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync().ConfigureAwait(false);
        await _watching.ConfigureAwait(false);
    }

    public override string ToString() => "KvStore";

    private async Task WatchAsync(CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            try
            {
                await foreach (var addresses in registry.WatchAsync(service, stop).ConfigureAwait(false))
                {
                    var previous = _listing!;
                    if (addresses.SequenceEqual(previous.Addresses)) continue;
                    _listing = new(addresses);
                    await previous.Replaced.CancelAsync().ConfigureAwait(false);
                }
            }
            catch (Exception e) when (e is OperationCanceledException or ObjectDisposedException)
            {
                // This provider or the client was disposed.
                return;
            }
            catch (KvException e)
            {
                Log.WatchFailed(logger, service, e);
            }
            await Task.Delay(RetryDelay, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private IEnumerable<ServiceEndpoint> Parse(string[] addresses)
    {
        foreach (var address in addresses)
        {
            // Reject relative URLs, because the framework parses almost any invalid address as one.
            if (ServiceEndpoint.TryParse(address, out var endpoint)
                && endpoint.EndPoint is not UriEndPoint { Uri.IsAbsoluteUri: false })
                yield return endpoint;
            else Log.InvalidAddress(logger, service, address);
        }
    }

    /// <summary>
    /// Selects the endpoints with the preferred scheme. An address without a scheme matches every scheme.
    /// </summary>
    private IEnumerable<ServiceEndpoint> WithPreferredScheme(ServiceEndpoint[] endpoints)
    {
        if (schemes.Count == 0) return endpoints;
        var preferred = schemes.FirstOrDefault(scheme => endpoints.Any(endpoint => Uses(endpoint, scheme)));
        return endpoints.Where(endpoint => endpoint.EndPoint is not UriEndPoint || Uses(endpoint, preferred));
    }

    private static bool Uses(ServiceEndpoint endpoint, string? scheme) =>
        endpoint.EndPoint is UriEndPoint url && url.Uri.Scheme.Equals(scheme, StringComparison.OrdinalIgnoreCase);

    private sealed record Listing(string[] Addresses)
    {
        public CancellationTokenSource Replaced { get; } = new();
    }
}
