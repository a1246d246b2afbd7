using KvStore.Client.Internal.Configuration;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;

namespace KvStore.Client;

/// <summary>
/// Registers a client for dependency injection, as a singleton of both <see cref="KvClient"/> and
/// <see cref="IKvClient"/>. The client connects on first use and is disposed with the container.
/// <c>services.Configure&lt;KvClientOptions&gt;(…)</c> also applies to it, and the host validates the options at
/// startup.
/// </summary>
public static class KvStoreClientServices
{
    /// <summary>
    /// Adds a singleton <see cref="KvClient"/>, which connects on first use and is disposed with the container.
    /// </summary>
    /// <param name="services">The service collection.</param>
    /// <param name="endpoints">The endpoints or a connection string, as for
    /// <see cref="KvClient.ConnectAsync(string, KvClientOptions?, CancellationToken)"/>.</param>
    /// <param name="configure">An optional callback that sets the options.</param>
    public static IServiceCollection AddKvStoreClient(this IServiceCollection services, string endpoints,
        Action<KvClientOptions>? configure = null) =>
        services.AddKvStoreClient(WithEndpoints(endpoints, configure));

    /// <summary>Adds a singleton <see cref="KvClient"/> whose endpoints and options depend on other services.</summary>
    public static IServiceCollection AddKvStoreClient(this IServiceCollection services,
        Action<IServiceProvider, KvClientOptions> configure) => Add(services, null, configure);

    /// <summary>
    /// Adds a singleton <see cref="KvClient"/> whose endpoints are set in its options: <c>AddKvStoreClient(o =>
    /// o.Endpoints.Add("127.0.0.1:7101"))</c>.
    /// </summary>
    public static IServiceCollection AddKvStoreClient(this IServiceCollection services,
        Action<KvClientOptions> configure)
    {
        ArgumentNullException.ThrowIfNull(configure);
        services.Configure(configure);
        return Add(services, null, null);
    }

    /// <summary>
    /// Adds a singleton <see cref="KvClient"/> that takes its options from
    /// <c>services.Configure&lt;KvClientOptions&gt;(…)</c>. If those name no endpoint, the client starts from the
    /// connection string <c>ConnectionStrings:KvStore</c> of the application's configuration.
    /// </summary>
    public static IServiceCollection AddKvStoreClient(this IServiceCollection services) => Add(services, null, null);

    /// <summary>
    /// Adds a singleton <see cref="KvClient"/> that takes its options from configuration:
    /// <c>AddKvStoreClient(configuration.GetSection("KvStore"))</c>. Settings have the names of the properties of
    /// <see cref="KvClientOptions"/>. <c>Endpoints</c> is a string or a list, and durations are written like
    /// <c>00:00:05</c>, <c>5s</c> or <c>250ms</c>. Other settings in the section are ignored.
    /// </summary>
    public static IServiceCollection AddKvStoreClient(this IServiceCollection services, IConfiguration configuration)
    {
        Bind(services, Options.DefaultName, configuration);
        return Add(services, null, null);
    }

    /// <summary>
    /// Adds a named client as a keyed service, which is injected with <c>[FromKeyedServices("orders")] KvClient
    /// client</c>. Its options have the same name: <c>services.Configure&lt;KvClientOptions&gt;("orders", …)</c>.
    /// </summary>
    /// <param name="services">The service collection.</param>
    /// <param name="name">The service key.</param>
    /// <param name="endpoints">The endpoints or a connection string, as for
    /// <see cref="KvClient.ConnectAsync(string, KvClientOptions?, CancellationToken)"/>.</param>
    /// <param name="configure">A callback that sets the options.</param>
    public static IServiceCollection AddKeyedKvStoreClient(this IServiceCollection services, string name,
        string endpoints, Action<KvClientOptions>? configure = null) =>
        Add(services, Named(name), WithEndpoints(endpoints, configure));

    /// <inheritdoc cref="AddKeyedKvStoreClient(IServiceCollection, string, string, Action{KvClientOptions}?)"/>
    public static IServiceCollection AddKeyedKvStoreClient(this IServiceCollection services, string name,
        Action<KvClientOptions> configure)
    {
        ArgumentNullException.ThrowIfNull(configure);
        services.Configure(Named(name), configure);
        return Add(services, name, null);
    }

    /// <inheritdoc cref="AddKeyedKvStoreClient(IServiceCollection, string, string, Action{KvClientOptions}?)"/>
    /// <param name="services">The service collection.</param>
    /// <param name="name">The service key.</param>
    /// <param name="configuration">The settings, as for
    /// <see cref="AddKvStoreClient(IServiceCollection, IConfiguration)"/>.</param>
    public static IServiceCollection AddKeyedKvStoreClient(this IServiceCollection services, string name,
        IConfiguration configuration)
    {
        Bind(services, Named(name), configuration);
        return Add(services, name, null);
    }

    /// <summary>
    /// Adds a named client as a keyed service. Unless its options name an endpoint, it starts from the connection
    /// string of the same name, such as <c>ConnectionStrings:orders</c>.
    /// </summary>
    public static IServiceCollection AddKeyedKvStoreClient(this IServiceCollection services, string name) =>
        Add(services, Named(name), null);

    private static IServiceCollection Add(IServiceCollection services, string? name,
        Action<IServiceProvider, KvClientOptions>? configure)
    {
        var registration = new ClientRegistration(name ?? Options.DefaultName, configure);
        services.AddOptions<ClientStartupOptions>(registration.StartName).ValidateOnStart();
        services.AddSingleton<IValidateOptions<ClientStartupOptions>>(
            provider => new ClientStartValidation(provider, registration));
        if (name is null)
        {
            services.AddSingleton(registration.Create);
            services.TryAddSingleton<IKvClient>(provider => provider.GetRequiredService<KvClient>());
            return services;
        }
        services.AddKeyedSingleton(name, (provider, _) => registration.Create(provider));
        services.TryAddKeyedSingleton<IKvClient>(name,
            (provider, key) => provider.GetRequiredKeyedService<KvClient>(key));
        return services;
    }

    private static void Bind(IServiceCollection services, string name, IConfiguration configuration)
    {
        ArgumentNullException.ThrowIfNull(configuration);
        services.Configure<KvClientOptions>(name, options => ClientSettings.Fill(options, configuration));
    }

    private static string Named(string name)
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        return name;
    }

    private static Action<IServiceProvider, KvClientOptions> WithEndpoints(string endpoints,
        Action<KvClientOptions>? configure) => (_, options) =>
    {
        ConnectionString.Apply(endpoints, options);
        configure?.Invoke(options);
    };
}
