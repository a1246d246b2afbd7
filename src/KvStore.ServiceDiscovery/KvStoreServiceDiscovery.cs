using KvStore.Client.Recipes;
using KvStore.ServiceDiscovery.Internal;
using KvStore.Shared;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.ServiceDiscovery;

namespace KvStore.ServiceDiscovery;

/// <summary>
/// Connects an application to a <see cref="KvServiceRegistry"/>. The client must be registered separately, with
/// <c>AddKvStoreClient</c>.
/// </summary>
public static class KvStoreServiceDiscovery
{
    /// <summary>
    /// The type name of the framework's pass-through provider factory, which accepts every service name. The type is
    /// internal, so it can be identified only by name.
    /// </summary>
    private const string PassThroughFactory = "PassThroughServiceEndpointProviderFactory";

    /// <summary>
    /// Adds a provider that resolves a service name to the serving instances in the registry and follows their changes.
    /// It is consulted after the providers that were added earlier, but before the pass-through provider.
    /// </summary>
    /// <param name="services">The service collection.</param>
    /// <param name="configure">An optional callback that sets the options.</param>
    public static IServiceCollection AddKvStoreServiceEndpointProvider(this IServiceCollection services,
        Action<KvServiceDiscoveryOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(services);
        services.AddServiceDiscoveryCore();
        services.AddOptions<KvServiceDiscoveryOptions>().Configure(options => configure?.Invoke(options));
        var factory = ServiceDescriptor.Singleton<IServiceEndpointProviderFactory>(provider =>
            new RegistryProviderFactory(CreateRegistry(provider), OptionsOf(provider),
                provider.GetRequiredService<IOptions<ServiceDiscoveryOptions>>().Value,
                provider.GetRequiredService<ILogger<RegistryProvider>>()));
        var position = services.TakeWhile(added => added.ImplementationType?.Name != PassThroughFactory).Count();
        services.Insert(position, factory);
        return services;
    }

    /// <summary>
    /// Registers this process as an instance of a service after the host has started, and removes the registration
    /// before the host stops. The host fails to start if the cluster is unavailable.
    /// </summary>
    /// <param name="services">The service collection.</param>
    /// <param name="service">The service's name. It must be in lower case, like the host of a URL.</param>
    /// <param name="address">The URL or <c>HOST:PORT</c> at which other processes reach this instance.</param>
    /// <exception cref="ArgumentException">The name is empty or contains an upper-case letter.</exception>
    public static IServiceCollection AddKvStoreServiceRegistration(this IServiceCollection services, string service,
        string address)
    {
        ArgumentException.ThrowIfNullOrEmpty(address);
        return services.AddKvStoreServiceRegistration(service, _ => address);
    }

    /// <inheritdoc cref="AddKvStoreServiceRegistration(IServiceCollection, string, string)"/>
    /// <param name="services">The service collection.</param>
    /// <param name="service">The service's name. It must be in lower case, like the host of a URL.</param>
    /// <param name="address">Returns the address. It is called after the host has started and bound its ports.</param>
    public static IServiceCollection AddKvStoreServiceRegistration(this IServiceCollection services, string service,
        Func<IServiceProvider, string> address)
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentException.ThrowIfNullOrEmpty(service);
        ArgumentNullException.ThrowIfNull(address);
        if (service.Any(char.IsUpper))
            throw new ArgumentException(
                $"The service name '{service}' must be in lower case, because the host of a URL is.", nameof(service));
        services.AddOptions().AddLogging();
        return services.AddSingleton<IHostedService>(provider => new InstanceRegistration(CreateRegistry(provider),
            service, () => address(provider), provider.GetRequiredService<ILogger<InstanceRegistration>>()));
    }

    private static KvServiceDiscoveryOptions OptionsOf(IServiceProvider provider) =>
        provider.GetRequiredService<IOptions<KvServiceDiscoveryOptions>>().Value;

    private static KvServiceRegistry CreateRegistry(IServiceProvider provider)
    {
        var options = OptionsOf(provider);
        return new(provider.GetKvClient(options.ClientName), KeyPrefix.Validate(options.Prefix));
    }
}
