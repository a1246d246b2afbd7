using System.Diagnostics.CodeAnalysis;
using KvStore.Client.Recipes;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.ServiceDiscovery;

namespace KvStore.ServiceDiscovery.Internal;

/// <summary>Creates a provider for each name that is looked up in the registry.</summary>
internal sealed class RegistryProviderFactory(KvServiceRegistry registry, Func<string, bool> shouldResolve,
    ServiceDiscoveryOptions discovery, ILogger logger) : IServiceEndpointProviderFactory
{
    public bool TryCreateProvider(ServiceEndpointQuery query,
        [NotNullWhen(true)] out IServiceEndpointProvider? provider)
    {
        provider = null;
        if (!shouldResolve(query.ServiceName)) return false;
        var schemes = discovery.ApplyAllowedSchemes(query.IncludedSchemes);
        // To a provider, an empty list means any scheme. Here it means that every requested scheme is forbidden.
        if (schemes.Count == 0 && query.IncludedSchemes.Count > 0) return false;
        var service = query.EndpointName is { } endpoint ? $"_{endpoint}.{query.ServiceName}" : query.ServiceName;
        provider = new RegistryProvider(registry, service, schemes, logger);
        return true;
    }
}
