using KvStore.Client;
using KvStore.Client.Recipes;
using KvStore.Integrations.Tests.Snippets;
using KvStore.Integrations.Tests.Support;
using KvStore.ServiceDiscovery;
using KvStore.Testing;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting.Server;
using Microsoft.AspNetCore.Hosting.Server.Features;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.ServiceDiscovery;

namespace KvStore.Integrations.Tests;

public sealed class ServiceDiscoveryTests(SharedNode node) : IClassFixture<SharedNode>
{
    private readonly RefreshProbe _refreshes = new();

    private KvServiceRegistry Registry => new(node.Client);

    [Fact]
    public async Task An_HttpClient_follows_instances_as_they_come_and_go()
    {
        var builder = node.CreateBuilder();
        ServiceDiscoverySnippets.ServiceDiscovery(builder);
        builder.Services.Configure<KvServiceDiscoveryOptions>(options => options.LookupTimeout = Wait.Limit);
        await using var caller = builder.Build();
        var http = caller.Services.GetRequiredService<IHttpClientFactory>().CreateClient("billing");

        await using var first = await StartInstanceAsync("first", all => all
            .AddKvStoreServiceRegistration("billing", services => services.GetRequiredService<IServer>().Features
                .GetRequiredFeature<IServerAddressesFeature>().Addresses.Single()));
        Assert.Equal("first", await http.GetStringAsync("/"));

        // A separate host, the registrar, registers the second instance. Stopping the registrar then deregisters the
        // instance while the instance still answers requests.
        await using var second = await StartInstanceAsync("second", _ => { });
        builder = node.CreateBuilder();
        builder.Services.AddKvStoreClient(node.Cluster.ConnectionString);
        ServiceDiscoverySnippets.ServiceRegistration(builder, second.Urls.Single());
        await using var registrar = builder.Build();
        await registrar.StartAsync();
        await UntilServedByAsync(http, "first", "second");

        await registrar.StopAsync();
        await UntilServedByAsync(http, "first");

        await first.StopAsync();
        Assert.Empty(await Registry.ListAsync("billing"));
    }

    [Fact]
    public async Task Only_serving_instances_with_the_preferred_scheme_are_resolved()
    {
        await using var plain = await Registry.RegisterAsync("shop", "plain", "http://plain.test:1");
        await using var again = await Registry.RegisterAsync("shop", "restarted", "http://plain.test:1");
        await using var secure = await Registry.RegisterAsync("shop", "secure", "https://secure.test:2");
        await using var invalid = await Registry.RegisterAsync("shop", "invalid", "not an address");
        await using var admin = await Registry.RegisterAsync("_admin.shop", "one", "127.0.0.1:3");
        await using var services = CreateServices(all => all.AddKvStoreServiceEndpointProvider());
        var resolver = services.GetRequiredService<ServiceEndpointResolver>();
        Assert.Equal(["http://plain.test:1/"], await ResolveAsync(resolver, "http://shop"));
        Assert.Equal(["https://secure.test:2/"], await ResolveAsync(resolver, "https+http://shop"));
        Assert.Equal(["127.0.0.1:3"], await ResolveAsync(resolver, "http://_admin.shop"));
        Assert.Empty(await ResolveAsync(resolver, "http://unknown"));

        await AfterChangeAsync("https+http://shop", () => secure.SetHealthAsync(KvServiceHealth.NotServing));
        Assert.Equal(["http://plain.test:1/"], await ResolveAsync(resolver, "https+http://shop"));
    }

    [Fact]
    public async Task Configuration_precedes_the_registry_and_pass_through_follows_it()
    {
        await using var overridden = await Registry.RegisterAsync("overridden", "one", "http://registry.test:1");
        await using var listed = await Registry.RegisterAsync("listed", "one", "http://registry.test:2");
        await using var dotted = await Registry.RegisterAsync("host.test", "one", "http://registry.test:3");
        var configuration = new ConfigurationBuilder()
            .AddInMemoryCollection([new("Services:overridden:http", "http://configured.test:4")]).Build();
        await using var services = CreateServices(all =>
            all.AddSingleton<IConfiguration>(configuration).AddServiceDiscovery().AddKvStoreServiceEndpointProvider());
        var resolver = services.GetRequiredService<ServiceEndpointResolver>();
        Assert.Equal(["http://configured.test:4/"], await ResolveAsync(resolver, "http://overridden"));
        Assert.Equal(["http://registry.test:2/"], await ResolveAsync(resolver, "http://listed"));
        Assert.Contains("host.test", Assert.Single(await ResolveAsync(resolver, "http://host.test")));
        Assert.Contains("late", Assert.Single(await ResolveAsync(resolver, "http://late")));

        await AfterChangeAsync("http://late",
            () => node.Client.PutAsync("services/late/one", "serving http://registry.test:5").AsTask());
        Assert.Equal(["http://registry.test:5/"], await ResolveAsync(resolver, "http://late"));
    }

    [Fact]
    public async Task The_last_instances_are_kept_during_an_outage_and_followed_again_after_it()
    {
        await using var cluster = await KvTestCluster.StartAsync();
        await cluster.Client.PutAsync("app/services/stock/one", "serving 127.0.0.1:1");
        await using var services = CreateServices(all => all.AddSingleton<IKvClient>(cluster.Client.WithPrefix("app/"))
            .AddKvStoreServiceEndpointProvider(options => options.LookupTimeout = TimeSpan.FromSeconds(5)));
        var resolver = services.GetRequiredService<ServiceEndpointResolver>();
        Assert.Equal(["127.0.0.1:1"], await ResolveAsync(resolver, "http://stock"));

        await cluster.Nodes[0].KillAsync();
        Assert.Equal(["127.0.0.1:1"], await ResolveAsync(resolver, "http://stock"));
        // A different URL makes the resolver create a new provider. The same happens for every name when
        // IHttpClientFactory replaces its handler.
        Assert.Equal(["127.0.0.1:1"], await ResolveAsync(resolver, "https://stock"));

        await cluster.Nodes[0].RestartAsync();
        await AfterChangeAsync("http://stock",
            () => cluster.Client.PutAsync("app/services/stock/one", "serving 127.0.0.1:2").AsTask());
        Assert.Equal(["127.0.0.1:2"], await ResolveAsync(resolver, "http://stock"));
    }

    [Fact]
    public async Task A_plain_name_goes_to_the_next_provider_until_the_cluster_returns()
    {
        await using var cluster = await KvTestCluster.StartAsync();
        await cluster.Client.PutAsync("services/redis/one", "serving 127.0.0.1:1");
        await cluster.Nodes[0].KillAsync();
        await using var services = CreateServices(all => all.AddSingleton<IKvClient>(cluster.Client)
            .AddPassThroughServiceEndpointProvider()
            .AddKvStoreServiceEndpointProvider(options => options.LookupTimeout = TimeSpan.FromMilliseconds(100)));
        var resolver = services.GetRequiredService<ServiceEndpointResolver>();
        Assert.Contains("redis", Assert.Single(await ResolveAsync(resolver, "http://redis")));

        await AfterChangeAsync("http://redis", () => cluster.Nodes[0].RestartAsync());
        Assert.Equal(["127.0.0.1:1"], await ResolveAsync(resolver, "http://redis"));
    }

    [Theory]
    [InlineData("http://grafana:3000")]
    [InlineData("https+http://grafana:3000")]
    [InlineData("grafana:3000")]
    public async Task A_name_with_a_port_is_not_looked_up(string name)
    {
        await using var listed = await Registry.RegisterAsync("grafana", "one", "127.0.0.1:1");
        await using var services = CreateServices(all => all.AddKvStoreServiceEndpointProvider());
        Assert.Empty(await ResolveAsync(services.GetRequiredService<ServiceEndpointResolver>(), name));
    }

    [Fact]
    public void A_name_that_no_URL_can_resolve_is_refused() =>
        Assert.Contains("lower case", Assert.Throws<ArgumentException>(
            () => new ServiceCollection().AddKvStoreServiceRegistration("Billing", "127.0.0.1:1")).Message);

    private static async Task<IEnumerable<string?>> ResolveAsync(ServiceEndpointResolver resolver, string name) =>
        (await resolver.GetEndpointsAsync(name, default)).Endpoints.Select(endpoint => endpoint.EndPoint.ToString());

    private ServiceProvider CreateServices(Action<IServiceCollection> configure) =>
        node.CreateServices(all => configure(all.AddSingleton<IServiceEndpointProviderFactory>(_refreshes)
            .Configure<KvServiceDiscoveryOptions>(options => options.LookupTimeout = Wait.Limit)));

    private async Task AfterChangeAsync(string name, Func<Task> change)
    {
        var refreshed = _refreshes.NextRefreshOf(name);
        await change();
        await refreshed.WaitAsync(Wait.Limit);
    }

    /// <summary>
    /// Sends requests until exactly the expected instances answer. The HTTP handler does not expose its endpoints, but
    /// it uses them round-robin, so a few requests reveal them all.
    /// </summary>
    private static async Task UntilServedByAsync(HttpClient http, params string[] expected)
    {
        using var limit = new CancellationTokenSource(Wait.Limit);
        var answers = new List<string>();
        while (answers.Count < 6 || !answers.TakeLast(6).ToHashSet().SetEquals(expected))
            answers.Add(await http.GetStringAsync("/", limit.Token));
    }

    private async Task<WebApplication> StartInstanceAsync(string name, Action<IServiceCollection> configure)
    {
        var builder = node.CreateBuilder();
        configure(builder.Services.AddKvStoreClient(node.Cluster.ConnectionString));
        var app = builder.Build();
        app.MapGet("/", () => name);
        await app.StartAsync();
        return app;
    }
}
