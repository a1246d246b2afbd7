using KvStore.Orleans.Internal;
using KvStore.Orleans.Internal.Membership;
using KvStore.Orleans.Internal.Reminders;
using KvStore.Orleans.Internal.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Messaging;
using Orleans.Providers;
using Orleans.Runtime.Hosting;
using Orleans.Serialization.Serializers;
using Orleans.Storage;

namespace KvStore.Orleans;

/// <summary>
/// Configures Orleans to use KvStore. The client must be registered separately, with <c>AddKvStoreClient</c>.
/// </summary>
public static class KvStoreOrleans
{
    /// <summary>Stores the cluster's membership table in KvStore.</summary>
    /// <param name="silo">The silo's builder.</param>
    /// <param name="configure">An optional callback that sets the options.</param>
    public static ISiloBuilder UseKvStoreClustering(this ISiloBuilder silo,
        Action<KvClusteringOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(silo);
        silo.Services.AddOptions<KvClusteringOptions>().Configure(options => configure?.Invoke(options));
        silo.Services.AddSingleton<IMembershipTable>(CreateMembershipTable);
        return silo;
    }

    /// <summary>Makes an Orleans client find its gateways in the membership table in KvStore.</summary>
    /// <param name="client">The Orleans client's builder.</param>
    /// <param name="configure">An optional callback that sets the options.</param>
    public static IClientBuilder UseKvStoreClustering(this IClientBuilder client,
        Action<KvClusteringOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(client);
        client.Services.AddOptions<KvClusteringOptions>().Configure(options => configure?.Invoke(options));
        client.Services.AddSingleton<IGatewayListProvider>(provider => new GatewayList(CreateMembershipTable(provider),
            OptionsOf<GatewayOptions>(provider).GatewayListRefreshPeriod));
        return client;
    }

    /// <summary>Adds the storage provider for grain state that names no provider.</summary>
    /// <param name="silo">The silo's builder.</param>
    /// <param name="configure">An optional callback that sets the options.</param>
    public static ISiloBuilder AddKvStoreGrainStorageAsDefault(this ISiloBuilder silo,
        Action<KvGrainStorageOptions>? configure = null) =>
        silo.AddKvStoreGrainStorage(ProviderConstants.DEFAULT_STORAGE_PROVIDER_NAME, configure);

    /// <summary>Adds a named storage provider for grain state.</summary>
    /// <param name="silo">The silo's builder.</param>
    /// <param name="name">The name by which grains select the provider.</param>
    /// <param name="configure">An optional callback that sets the options.</param>
    public static ISiloBuilder AddKvStoreGrainStorage(this ISiloBuilder silo, string name,
        Action<KvGrainStorageOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(silo);
        ArgumentException.ThrowIfNullOrEmpty(name);
        silo.Services.AddOptions<KvGrainStorageOptions>(name).Configure(options => configure?.Invoke(options));
        silo.Services.AddGrainStorage(name, CreateGrainStorage);
        return silo;
    }

    /// <summary>Enables reminders and stores them in KvStore.</summary>
    /// <param name="silo">The silo's builder.</param>
    /// <param name="configure">An optional callback that sets the options.</param>
    public static ISiloBuilder UseKvStoreReminderService(this ISiloBuilder silo,
        Action<KvReminderOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(silo);
        silo.AddReminders();
        silo.Services.AddOptions<KvReminderOptions>().Configure(options => configure?.Invoke(options));
        silo.Services.AddSingleton<IReminderTable>(provider =>
            new ReminderTable(ServiceKeys.Create(provider, OptionsOf<KvReminderOptions>(provider))));
        return silo;
    }

    private static MembershipTable CreateMembershipTable(IServiceProvider provider) =>
        new(ServiceKeys.Create(provider, OptionsOf<KvClusteringOptions>(provider)),
            OptionsOf<ClusterOptions>(provider).ClusterId);

    private static GrainStorage CreateGrainStorage(IServiceProvider provider, string name)
    {
        var options = provider.GetRequiredService<IOptionsMonitor<KvGrainStorageOptions>>().Get(name);
        var serializer = options.GrainStorageSerializer ?? provider.GetKeyedService<IGrainStorageSerializer>(name)
            ?? provider.GetRequiredService<IGrainStorageSerializer>();
        return new(ServiceKeys.Create(provider, options), serializer,
            provider.GetRequiredService<IActivatorProvider>());
    }

    private static T OptionsOf<T>(IServiceProvider provider) where T : class =>
        provider.GetRequiredService<IOptions<T>>().Value;
}
