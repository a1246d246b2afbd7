using KvStore.Client;
using KvStore.Testing;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace KvStore.Integrations.Tests.Support;

/// <summary>A node that the tests of one class share.</summary>
public sealed class SharedNode : IAsyncLifetime
{
    private KvTestCluster? _cluster;

    public KvTestCluster Cluster => _cluster!;

    public KvClient Client => Cluster.Client;

    public async Task InitializeAsync() => _cluster = await KvTestCluster.StartAsync();

    public async Task DisposeAsync() => await Cluster.DisposeAsync();

    /// <summary>
    /// Creates the builder of a web application on a free loopback port. The caller must register the KvStore client.
    /// </summary>
    public WebApplicationBuilder CreateBuilder()
    {
        var builder = WebApplication.CreateSlimBuilder();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        builder.Logging.ClearProviders();
        // The manual's snippets connect to the default port, so their endpoints are replaced with the test node's.
        builder.Services.PostConfigure<KvClientOptions>(options =>
        {
            options.Endpoints.Clear();
            options.Endpoints.Add(Cluster.ConnectionString);
            options.Timeout = Wait.Limit;
        });
        return builder;
    }

    /// <summary>The services of an application that is never started.</summary>
    public ServiceProvider CreateServices(Action<IServiceCollection> configure)
    {
        var services = new ServiceCollection().AddLogging().AddSingleton<IKvClient>(Client);
        configure(services);
        return services.BuildServiceProvider();
    }
}
