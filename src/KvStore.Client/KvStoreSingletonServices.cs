using System.Diagnostics.CodeAnalysis;
using KvStore.Client.Internal.Hosting;
using KvStore.Client.Internal.Locks;
using KvStore.Client.Leases;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace KvStore.Client;

/// <summary>Registers background workers that run on one instance of an application at a time.</summary>
public static class KvStoreSingletonServices
{
    /// <summary>
    /// Adds a hosted service that campaigns in an election and runs the worker while this instance is the leader. Each
    /// leadership has its own service scope and worker. An unreachable cluster does not prevent the host from starting.
    /// </summary>
    /// <param name="services">The service collection, which also needs an <see cref="IKvClient"/>.</param>
    /// <param name="configure">An optional callback that sets the options.</param>
    /// <exception cref="KvInvalidArgumentException">An option is outside its limits.</exception>
    public static IServiceCollection AddKvStoreSingleton<
        [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] TWorker>(
        this IServiceCollection services, Action<KvSingletonOptions>? configure = null)
        where TWorker : class, IKvSingletonWorker
    {
        ArgumentNullException.ThrowIfNull(services);
        var options = new KvSingletonOptions();
        configure?.Invoke(options);
        var name = options.Name ?? $"singleton/{typeof(TWorker)}";
        LockCalls.Check(name, default);
        KvClientOptions.Check(options.RestartDelay, nameof(options.RestartDelay));
        if (options.TimeToLive < KvLeases.TimeToLiveMin || options.TimeToLive > KvLeases.TimeToLiveMax)
            throw new KvInvalidArgumentException(
                $"{nameof(options.TimeToLive)} is {options.TimeToLive}; it must be from 1 s to 9,000,000,000 s.");
        services.TryAddScoped<TWorker>();
        return services.AddSingleton<IHostedService>(provider => new SingletonService<TWorker>(name, options,
            options.Client is null
                ? provider.GetRequiredService<IKvClient>()
                : provider.GetRequiredKeyedService<IKvClient>(options.Client),
            provider.GetRequiredService<IServiceScopeFactory>(),
            provider.GetService<ILoggerFactory>()));
    }
}
