using KvStore.Server.Configuration;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace KvStore.Server;

/// <summary>Extension methods that embed a KvStore node in a .NET host.</summary>
public static class KvStoreNodeExtensions
{
    /// <summary>
    /// Adds a node that starts and stops with the application and listens on its own ports. The settings come from
    /// <paramref name="options"/>, or else from the configuration section <c>KvStore</c>. Without settings, the node
    /// forms a single-node cluster, stores its data in <c>./kvstore-data</c> and serves clients on 127.0.0.1:7101. If
    /// the node fails, the application stops with exit code 1. A single node accepts clients as soon as the host has
    /// started. In a cluster, wait for <see cref="KvStoreServer.WaitUntilReadyAsync"/>.
    /// </summary>
    /// <exception cref="ConfigurationException">A setting is unknown or invalid.</exception>
    public static IHostApplicationBuilder AddKvStoreNode(this IHostApplicationBuilder builder,
        KvStoreServerOptions? options = null)
    {
        if (options is null) options = FromSection(builder);
        else OptionsValidator.Validate(options);
        builder.Services.AddSingleton(
            services => new KvStoreServer(options, services.GetRequiredService<ILoggerFactory>()));
        builder.Services.AddHostedService<NodeHostedService>();
        return builder;
    }

    private static KvStoreServerOptions FromSection(IHostApplicationBuilder builder)
    {
        var source = new SettingSource();
        Flatten(builder.Configuration.GetSection("KvStore"), "");
        return KvStoreServerOptionsReader.Read(source);

        void Flatten(IConfigurationSection section, string prefix)
        {
            foreach (var child in section.GetChildren())
            {
                if (child.Value is { } value) source.Set(prefix + child.Key, value, "configuration section KvStore");
                Flatten(child, $"{prefix}{child.Key}:");
            }
        }
    }

    private sealed class NodeHostedService(KvStoreServer server, IHostApplicationLifetime lifetime) : IHostedService
    {
        public async Task StartAsync(CancellationToken cancellationToken)
        {
            await server.StartAsync(cancellationToken).ConfigureAwait(false);
            await server.WaitForOwnMapAsync(cancellationToken).ConfigureAwait(false);
            _ = StopWhenFailed();
        }

        public Task StopAsync(CancellationToken cancellationToken) => server.StopAsync(cancellationToken);

        // A node whose disk has failed must not look healthy, so the application exits with an error.
        private async Task StopWhenFailed()
        {
            if (await server.Ended.ConfigureAwait(false) is null) return;
            Environment.ExitCode = 1;
            lifetime.StopApplication();
        }
    }
}
