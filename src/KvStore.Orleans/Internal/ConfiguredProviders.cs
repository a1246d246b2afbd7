using KvStore.Orleans.Internal;
using Microsoft.Extensions.Configuration;
using Orleans.Providers;

// Aspire derives the provider's name from the name of the type KvStoreResource.
[assembly: RegisterProvider("KvStore", "Clustering", "Silo", typeof(ConfiguredProviders.Clustering))]
[assembly: RegisterProvider("KvStore", "Clustering", "Client", typeof(ConfiguredProviders.Clustering))]
[assembly: RegisterProvider("KvStore", "GrainStorage", "Silo", typeof(ConfiguredProviders.Storage))]
[assembly: RegisterProvider("KvStore", "Reminders", "Silo", typeof(ConfiguredProviders.Reminders))]

namespace KvStore.Orleans.Internal;

/// <summary>The providers that Orleans adds for a configuration section whose <c>ProviderType</c> is KvStore.</summary>
internal static class ConfiguredProviders
{
    private static Action<KvOrleansOptions> From(IConfigurationSection section) => options =>
    {
        options.ClientName = section["ServiceKey"] is { Length: > 0 } key ? key : options.ClientName;
        options.Prefix = section[nameof(options.Prefix)] ?? options.Prefix;
    };

    internal sealed class Clustering : IProviderBuilder<ISiloBuilder>, IProviderBuilder<IClientBuilder>
    {
        public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection) =>
            builder.UseKvStoreClustering(From(configurationSection));

        public void Configure(IClientBuilder builder, string? name, IConfigurationSection configurationSection) =>
            builder.UseKvStoreClustering(From(configurationSection));
    }

    internal sealed class Storage : IProviderBuilder<ISiloBuilder>
    {
        public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection) =>
            builder.AddKvStoreGrainStorage(name!, From(configurationSection));
    }

    internal sealed class Reminders : IProviderBuilder<ISiloBuilder>
    {
        public void Configure(ISiloBuilder builder, string? name, IConfigurationSection configurationSection) =>
            builder.UseKvStoreReminderService(From(configurationSection));
    }
}
