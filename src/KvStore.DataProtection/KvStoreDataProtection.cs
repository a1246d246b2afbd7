using KvStore.DataProtection.Internal;
using KvStore.Shared;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.DataProtection.KeyManagement;
using Microsoft.AspNetCore.DataProtection.KeyManagement.Internal;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;

namespace KvStore.DataProtection;

/// <summary>Configures ASP.NET Core Data Protection to use KvStore.</summary>
public static class KvStoreDataProtection
{
    /// <summary>
    /// Stores the key ring in KvStore, so that all instances of an application share it. The keys are stored
    /// unencrypted unless a method such as <c>ProtectKeysWithCertificate</c> is also called. The client must be
    /// registered separately, with <c>AddKvStoreClient</c>.
    /// </summary>
    /// <param name="builder">The builder that <c>AddDataProtection()</c> returns.</param>
    /// <param name="configure">An optional callback that sets the options.</param>
    public static IDataProtectionBuilder PersistKeysToKvStore(this IDataProtectionBuilder builder,
        Action<KvDataProtectionOptions>? configure = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Services.AddOptions<KvDataProtectionOptions>().Configure(options => configure?.Invoke(options));
        builder.Services.AddOptions<KeyManagementOptions>().Configure<IServiceProvider>((keyRing, provider) =>
        {
            var options = provider.GetRequiredService<IOptions<KvDataProtectionOptions>>().Value;
            var loggers = provider.GetService<ILoggerFactory>() ?? NullLoggerFactory.Instance;
            keyRing.XmlRepository = new KeyRingRepository(provider.GetKvClient(options.ClientName),
                KeyPrefix.Validate(options.Prefix), loggers.CreateLogger("KvStore.DataProtection"),
                () => provider.GetRequiredService<KeyRingExpiration>().ScheduleReload());
        });
        AddRetries(builder.Services);
        return builder;
    }

    /// <summary>
    /// Makes ASP.NET Core's key ring cache retry failed reloads, by giving it a wrapper around the key manager. The
    /// registered <see cref="IKeyManager"/> itself is not replaced, because applications cast it to
    /// <see cref="XmlKeyManager"/>.
    /// </summary>
    private static void AddRetries(IServiceCollection services)
    {
        services.TryAddSingleton(provider => new KeyRingExpiration(provider.GetRequiredService<IKeyManager>(),
            provider.GetService<TimeProvider>() ?? TimeProvider.System));
        if (services.LastOrDefault(service => service.ServiceType == typeof(IKeyRingProvider))
                is { ImplementationType: { } cache } && cache.Assembly == typeof(IKeyRingProvider).Assembly)
            services.AddSingleton(provider => (IKeyRingProvider)ActivatorUtilities.CreateInstance(provider, cache,
                provider.GetRequiredService<KeyRingExpiration>()));
    }
}
