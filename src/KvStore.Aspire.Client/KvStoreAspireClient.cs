using KvStore.Client;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace KvStore.Aspire.Client;

/// <summary>Registers a client together with its health check, traces and metrics.</summary>
public static class KvStoreAspireClient
{
    private const string Section = "Aspire:KvStore:Client";
    private const string TelemetrySource = "KvStore.Client";

    /// <summary>
    /// Adds a singleton <see cref="KvClient"/> and <see cref="IKvClient"/>, and a health check named <c>kvstore</c>.
    /// </summary>
    /// <param name="builder">The application's builder.</param>
    /// <param name="connectionName">The name of the resource in the app host, or of an entry in
    /// <c>ConnectionStrings</c>.</param>
    /// <param name="configureSettings">An optional callback that runs after the settings are read.</param>
    /// <param name="configureOptions">An optional callback that sets the client's options.</param>
    /// <exception cref="InvalidOperationException">No connection string is configured.</exception>
    public static IHostApplicationBuilder AddKvStoreClient(this IHostApplicationBuilder builder, string connectionName,
        Action<KvAspireSettings>? configureSettings = null, Action<KvClientOptions>? configureOptions = null)
    {
        var settings = ReadSettings(builder, connectionName, configureSettings);
        builder.Services.AddKvStoreClient(settings.ConnectionString!, configureOptions);
        AddDiagnostics(builder, settings, "kvstore", null);
        return builder;
    }

    /// <summary>
    /// Adds a <see cref="KvClient"/> and <see cref="IKvClient"/> as keyed services, and a health check named
    /// <c>kvstore_NAME</c>.
    /// </summary>
    /// <param name="builder">The application's builder.</param>
    /// <param name="name">The service key, which is also the name of the connection.</param>
    /// <param name="configureSettings">An optional callback that runs after the settings are read.</param>
    /// <param name="configureOptions">An optional callback that sets the client's options.</param>
    /// <exception cref="InvalidOperationException">No connection string is configured.</exception>
    public static IHostApplicationBuilder AddKeyedKvStoreClient(this IHostApplicationBuilder builder, string name,
        Action<KvAspireSettings>? configureSettings = null, Action<KvClientOptions>? configureOptions = null)
    {
        var settings = ReadSettings(builder, name, configureSettings);
        builder.Services.AddKeyedKvStoreClient(name, settings.ConnectionString!, configureOptions);
        AddDiagnostics(builder, settings, $"kvstore_{name}", name);
        return builder;
    }

    private static KvAspireSettings ReadSettings(IHostApplicationBuilder builder, string name,
        Action<KvAspireSettings>? configure)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrEmpty(name);
        var settings = new KvAspireSettings();
        builder.Configuration.GetSection(Section).Bind(settings);
        builder.Configuration.GetSection($"{Section}:{name}").Bind(settings);
        settings.ConnectionString = builder.Configuration.GetConnectionString(name) ?? settings.ConnectionString;
        configure?.Invoke(settings);
        return string.IsNullOrWhiteSpace(settings.ConnectionString)
            ? throw new InvalidOperationException($"The KvStore connection '{name}' has no connection string. "
                + $"Call WithReference in the app host, or set ConnectionStrings:{name}.")
            : settings;
    }

    private static void AddDiagnostics(IHostApplicationBuilder builder, KvAspireSettings settings, string healthCheck,
        string? client)
    {
        var services = builder.Services;
        // The health check service refuses to start if a name is registered twice.
        if (!settings.DisableHealthChecks && builder.Properties.TryAdd($"{Section}:HealthChecks:{healthCheck}", true))
            services.AddHealthChecks().AddKvStoreClient(healthCheck, client);
        if (!settings.DisableTracing)
            services.AddOpenTelemetry().WithTracing(tracing => tracing.AddSource(TelemetrySource));
        if (!settings.DisableMetrics)
            services.AddOpenTelemetry().WithMetrics(metrics => metrics.AddMeter(TelemetrySource));
    }
}
