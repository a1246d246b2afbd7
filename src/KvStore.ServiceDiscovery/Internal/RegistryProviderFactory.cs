using System.Diagnostics.CodeAnalysis;
using KvStore.Client.Recipes;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.ServiceDiscovery;

namespace KvStore.ServiceDiscovery.Internal;

/// <summary>Creates a provider for each name that is looked up in the registry.</summary>
internal sealed class RegistryProviderFactory(KvServiceRegistry registry, KvServiceDiscoveryOptions options,
    ServiceDiscoveryOptions discovery, ILogger logger) : IServiceEndpointProviderFactory
{
    private readonly ServiceAddresses _addresses = new(registry, options.LookupTimeout, logger);

    public bool TryCreateProvider(ServiceEndpointQuery query,
        [NotNullWhen(true)] out IServiceEndpointProvider? provider)
    {
        provider = null;
        if (!options.ShouldResolve(NameWithPort(query))) return false;
        var schemes = discovery.ApplyAllowedSchemes(query.IncludedSchemes);
        // Create no provider if every requested scheme is forbidden. A provider would interpret the empty list as
        // allowing any scheme.
        if (schemes.Count == 0 && query.IncludedSchemes.Count > 0) return false;
        var service = query.EndpointName is { } endpoint ? $"_{endpoint}.{query.ServiceName}" : query.ServiceName;
        provider = new RegistryProvider(_addresses, service, schemes, logger);
        return true;
    }

    /// <summary>
    /// Returns the service name, followed by the port if the query has one. The port is parsed from the query's
    /// original text, because its service name omits it.
    /// </summary>
    private static string NameWithPort(ServiceEndpointQuery query)
    {
        var text = query.ToString()!;
        var url = text.Contains("://", StringComparison.Ordinal) ? text : $"any://{text}";
        return Uri.TryCreate(url, UriKind.Absolute, out var parsed) && !parsed.IsDefaultPort
            ? $"{query.ServiceName}:{parsed.Port}" : query.ServiceName;
    }
}
