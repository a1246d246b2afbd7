using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace KvStore.Client.Tests;

/// <summary>Tests the client in a host's dependency injection container.</summary>
public sealed class ServicesTests
{
    [Fact]
    public async Task Options_come_from_code_configuration_and_what_others_configure()
    {
        await using var cluster = await FakeCluster.StartAsync(nodes: 1);
        var section =
            Settings(("KvStore:Endpoints", cluster.Addresses[1]), ("KvStore:Timeout", "45s"),
                ("KvStore:DataDirectory", "of a node")).GetSection("KvStore");
        foreach (var add in (Action<IServiceCollection>[])[
            services => services.AddKvStoreClient(cluster.Addresses[1]),
            services => services.AddKvStoreClient(options => options.Endpoints.Add(cluster.Addresses[1])),
            services => services.AddKvStoreClient((_, options) => options.Endpoints.Add(cluster.Addresses[1])),
            services => services.AddKvStoreClient(section),
            services =>
                services.AddKvStoreClient().Configure<KvClientOptions>(
                    options => options.Endpoints.Add(cluster.Addresses[1]))])
        {
            var services = new ServiceCollection();
            add(services);
            services.Configure<KvClientOptions>(options => options.DefaultKeyspace = "default");
            // Many applications dispose the container synchronously, which fails for a service that is only
            // IAsyncDisposable.
            using var provider = services.BuildServiceProvider();
            Assert.Same(provider.GetRequiredService<KvClient>(), provider.GetRequiredService<IKvClient>());
            await provider.GetRequiredService<IKvClient>().PutAsync("a", "1");
        }
    }

    [Fact]
    public async Task Later_registrations_count_and_named_ones_stand_beside_them()
    {
        await using var cluster = await FakeCluster.StartAsync(nodes: 1);
        var services = new ServiceCollection();
        services.AddKvStoreClient("127.0.0.1:1").AddKvStoreClient(cluster.Addresses[1]);
        services.AddKeyedKvStoreClient("orders", options => options.Endpoints.Add(cluster.Addresses[1]))
            .Configure<KvClientOptions>("orders", options => options.DefaultKeyspace = "nowhere");
        services.AddKeyedKvStoreClient("users", Settings(("Endpoints:0", cluster.Addresses[1])));
        services.AddHealthChecks().AddKvStoreClient(timeout: TimeSpan.FromMinutes(1))
            .AddKvStoreClient("of orders", client: "orders");
        services.AddLogging();
        await using var provider = services.BuildServiceProvider();
        await provider.GetRequiredService<KvClient>().PutAsync("a", "1");
        Assert.Equal("1", await provider.GetRequiredKeyedService<IKvClient>("users").GetStringAsync("a"));
        await Assert.ThrowsAsync<KvNotFoundException>(
            async () => await provider.GetRequiredKeyedService<KvClient>("orders").GetAsync("a"));
        var report = await provider.GetRequiredService<HealthCheckService>().CheckHealthAsync();
        Assert.Equal((HealthStatus.Healthy, HealthStatus.Unhealthy),
            (report.Entries["kvstore"].Status, report.Entries["of orders"].Status));
    }

    [Theory]
    [InlineData("Timeout", "5", "a:1", "KvStore:Timeout is '5'")]
    [InlineData("Transport", "pigeon", "a:1", "Session, Unary")]
    [InlineData("BackoffMax", "1ms", "a:1", "BackoffMax")]
    [InlineData("Timeout", "5s", "a", "'a' is not a valid endpoint")]
    [InlineData("Timeout", "5s", "", "No endpoint")]
    public async Task A_host_with_wrong_options_does_not_start(string name, string value, string endpoint,
        string expected)
    {
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddKvStoreClient(
            Settings(("KvStore:Endpoints", endpoint), ($"KvStore:{name}", value)).GetSection("KvStore"));
        using var host = builder.Build();
        var error = await Assert.ThrowsAsync<OptionsValidationException>(() => host.StartAsync());
        Assert.Contains(expected, error.Message, StringComparison.Ordinal);
    }

    private static IConfigurationRoot Settings(params (string Name, string Value)[] settings) =>
        new ConfigurationBuilder().AddInMemoryCollection(
            settings.Select(setting => KeyValuePair.Create(setting.Name, (string?)setting.Value))).Build();
}
