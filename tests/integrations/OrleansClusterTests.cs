using System.Net;
using KvStore.Client;
using KvStore.Integrations.Tests.Snippets;
using KvStore.Integrations.Tests.Support;
using KvStore.Orleans;
using KvStore.Shared.Ports;
using KvStore.Testing;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Configuration;
using Orleans.TestingHost;

namespace KvStore.Integrations.Tests;

public sealed class OrleansClusterTests(SharedNode node) : IClassFixture<SharedNode>
{
    private const string ConnectionSetting = "ConnectionStrings:KvStore";

    private static readonly ReminderTicks Ticks = new();

    [Fact]
    public async Task Three_silos_survive_the_loss_of_a_silo_and_of_a_node()
    {
        await using var store = await KvTestCluster.StartAsync(nodes: 3);
        await using var orleans = CreateCluster(store);
        await orleans.DeployAsync();
        Assert.Equal(3, (await ActiveSilosAsync(orleans.Silos[0])).Count());

        var names = Enumerable.Range(0, 12).Select(number => $"counter/{number}").ToList();
        foreach (var grain in names.Select(name => orleans.Client.GetGrain<ICounterGrain>(name)))
        {
            Assert.Equal(1, await grain.IncrementAsync());
            await grain.RemindAsync();
        }
        await Task.WhenAll(names.Select(Ticks.NextAsync));

        var lost = orleans.GetSiloForAddress(await orleans.Client.GetGrain<ICounterGrain>(names[0]).LocateAsync())!;
        await (await store.LeaderOfAsync("app/orleans/")).KillAsync();
        await orleans.KillSiloAsync(lost);
        await Task.WhenAll(orleans.Silos.Select(silo => UntilDeadAsync(silo, lost.SiloAddress)));
        Assert.Equal(orleans.Silos.Select(silo => silo.SiloAddress).Order(),
            (await ActiveSilosAsync(orleans.Silos[0])).Order());

        // The test has not called the grains since the silo was killed, so only their reminders can reactivate the
        // grains that ran on that silo.
        await Task.WhenAll(names.Select(Ticks.NextAsync));
        var grains = ServicesOf(orleans.Silos[0]).GetRequiredService<IGrainFactory>();
        foreach (var name in names) Assert.Equal(2, await grains.GetGrain<ICounterGrain>(name).IncrementAsync());

        var replacement = await orleans.StartAdditionalSiloAsync();
        Assert.Equal(3, (await ActiveSilosAsync(replacement)).Count());
    }

    [Fact]
    public async Task A_client_finds_the_silo_of_the_manual_and_receives_storage_errors()
    {
        using var ports = PortBlock.Claim(2);
        var (siloPort, gatewayPort) = (ports[0], ports[1]);
        var builder = node.CreateBuilder();
        OrleansSnippets.Silo(builder);
        builder.Services.AddSingleton<ReminderTicks>().Configure<EndpointOptions>(endpoints =>
            (endpoints.AdvertisedIPAddress, endpoints.SiloPort, endpoints.GatewayPort) =
            (IPAddress.Loopback, siloPort, gatewayPort));
        await using var silo = builder.Build();
        await silo.StartAsync();

        builder = node.CreateBuilder();
        OrleansSnippets.OrleansClient(builder);
        await using var client = builder.Build();
        await client.StartAsync();
        var grain = client.Services.GetRequiredService<IGrainFactory>().GetGrain<ICounterGrain>("one");
        Assert.Equal(1, await grain.IncrementAsync());
        Assert.Contains("\"Count\":1", await node.Client.GetStringAsync("orleans/default/state/counter/one/counter"));

        var error = await Assert.ThrowsAsync<OrleansException>(() => grain.StoreAsync(2 << 20));
        Assert.Contains(nameof(KvInvalidArgumentException), error.ToString());
        await client.StopAsync();
        await silo.StopAsync();
    }

    [Fact]
    public async Task The_configuration_that_Aspire_writes_selects_all_providers()
    {
        using var ports = PortBlock.Claim(2);
        var (siloPort, gatewayPort) = (ports[0], ports[1]);
        var builder = CreateBuilder("Clustering", "Reminders", "GrainStorage:Default");
        builder.UseOrleans(orleans => orleans.ConfigureEndpoints(IPAddress.Loopback, siloPort, gatewayPort));
        builder.Services.AddSingleton<ReminderTicks>();
        await using var silo = builder.Build();
        await silo.StartAsync();

        builder = CreateBuilder("Clustering");
        builder.UseOrleansClient();
        await using var client = builder.Build();
        await client.StartAsync();
        var grain = client.Services.GetRequiredService<IGrainFactory>().GetGrain<ICounterGrain>("one");
        Assert.Equal(1, await grain.IncrementAsync());
        Assert.NotNull(await node.Client.GetAsync("aspire/default/state/counter/one/counter"));
        Assert.Same(typeof(KvStoreOrleans).Assembly,
            silo.Services.GetRequiredService<IReminderTable>().GetType().Assembly);
        await client.StopAsync();
        await silo.StopAsync();

        WebApplicationBuilder CreateBuilder(params string[] sections)
        {
            var host = node.CreateBuilder();
            host.Services.AddKeyedSingleton<IKvClient>("kv", node.Client);
            foreach (var section in sections.Select(name => host.Configuration.GetSection($"Orleans:{name}")))
                (section["ProviderType"], section["ServiceKey"], section["Prefix"]) = ("KvStore", "kv", "aspire/");
            return host;
        }
    }

    private static TestCluster CreateCluster(KvTestCluster store)
    {
        var builder = new TestClusterBuilder(3);
        builder.Options.UseTestClusterMembership = false;
        builder.Options.ConfigureFileLogging = false;
        builder.Properties[ConnectionSetting] = $"Endpoints={store.ConnectionString};Prefix=app/";
        return builder.AddSiloBuilderConfigurator<Configurator>().AddClientBuilderConfigurator<Configurator>().Build();
    }

    private static IServiceProvider ServicesOf(SiloHandle silo) => ((InProcessSiloHandle)silo).ServiceProvider;

    private static async Task<IEnumerable<SiloAddress>> ActiveSilosAsync(SiloHandle silo) =>
        from member in (await ServicesOf(silo).GetRequiredService<IMembershipTable>().ReadAllAsync()).Members
        where member.Item1.Status == SiloStatus.Active
        select member.Item1.SiloAddress;

    private static async Task UntilDeadAsync(SiloHandle observer, SiloAddress lost)
    {
        using var limit = new CancellationTokenSource(Wait.Limit);
        await ServicesOf(observer).GetRequiredService<IClusterMembershipService>().MembershipUpdates
            .FirstAsync(view => view.GetSiloStatus(lost) == SiloStatus.Dead, limit.Token);
    }

    private sealed class Configurator : ISiloConfigurator, IClientBuilderConfigurator
    {
        private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

        public void Configure(ISiloBuilder silo)
        {
            Connect(silo.Services, silo.Configuration).AddSingleton(Ticks);
            silo.UseKvStoreClustering().AddKvStoreGrainStorageAsDefault().UseKvStoreReminderService()
                .Configure<ClusterMembershipOptions>(membership => membership.TableRefreshTimeout = Second)
                .Configure<ReminderOptions>(reminders =>
                    (reminders.MinimumReminderPeriod, reminders.RefreshReminderListPeriod) = (Second, 2 * Second));
        }

        public void Configure(IConfiguration configuration, IClientBuilder client)
        {
            Connect(client.UseKvStoreClustering().Services, configuration);
            client.Configure<ClientMessagingOptions>(messaging => messaging.ResponseTimeout = Wait.Limit);
        }

        private static IServiceCollection Connect(IServiceCollection services, IConfiguration configuration) =>
            services.AddKvStoreClient(configuration[ConnectionSetting]!, options => options.Timeout = Wait.Limit);
    }
}
