using System.Diagnostics;
using Aspire.Hosting;
using Aspire.Hosting.ApplicationModel;
using Aspire.Hosting.Testing;
using KvStore.Aspire.Client;
using KvStore.Aspire.Hosting;
using KvStore.Client;
using KvStore.Integrations.Tests.Snippets;
using KvStore.Integrations.Tests.Support;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using OpenTelemetry.Metrics;
using OpenTelemetry.Trace;

namespace KvStore.Integrations.Tests;

public sealed class AspireTests : IDisposable
{
    private readonly CancellationTokenSource _limit = new(2 * Wait.Limit);
    private readonly DirectoryInfo _data = Directory.CreateTempSubdirectory("kvstore-test-");

    [Fact]
    public async Task An_app_host_runs_nodes_and_keeps_only_the_data_of_a_named_directory()
    {
        string temporary;
        await using (var builder = CreateAppHost())
        {
            AspireSnippets.AppHost(builder);
            builder.AddKvStore("kept").WithDataDirectory(_data.FullName);
            // The project that the snippet adds does not exist, so the test removes that resource and uses its
            // environment variables to connect.
            var api = builder.Resources.OfType<ProjectResource>().Single();
            builder.Resources.Remove(api);
            await using var app = await builder.BuildAsync(_limit.Token);
            await app.StartAsync(_limit.Token);
            var node = await app.ResourceNotifications.WaitForResourceHealthyAsync("kv", _limit.Token);
            temporary = node.Snapshot.EnvironmentVariables.Single(v => v.Name == "KVSTORE_DataDirectory").Value!;
            Assert.True(Directory.Exists(temporary));
            Assert.Contains(node.Snapshot.EnvironmentVariables,
                variable => variable is { Name: "KVSTORE_ConsoleRemoteKeys", Value: "true" });

            var environment = new EnvironmentCallbackContext(builder.ExecutionContext, api);
            foreach (var step in api.Annotations.OfType<EnvironmentCallbackAnnotation>().TakeLast(1))
                await step.Callback(environment);
            var reference = (IValueProvider)environment.EnvironmentVariables["ConnectionStrings__kv"];
            await UseAsServiceAsync(await reference.GetValueAsync(_limit.Token));

            await using var client = await ConnectAsync(app, "kept");
            await client.PutAsync("greeting", "hello");
            await app.StopAsync(_limit.Token);
        }
        Assert.False(Directory.Exists(temporary));

        await using var again = CreateAppHost();
        again.AddKvStore("kept").WithDataDirectory(_data.FullName);
        await using var restarted = await again.BuildAsync(_limit.Token);
        await restarted.StartAsync(_limit.Token);
        await using var reader = await ConnectAsync(restarted, "kept");
        Assert.Equal("hello", await reader.GetStringAsync("greeting"));
        await restarted.StopAsync(_limit.Token);
    }

    [Fact]
    public async Task An_installed_server_replaces_the_whole_command_line()
    {
        await using var builder = CreateAppHost();
        var node = builder.AddKvStore("kv", port: 7101).WithServerExecutable("/opt/kvstore/KvStore.Server").Resource;
        var arguments = new CommandLineArgsCallbackContext([]);
        foreach (var step in node.Annotations.OfType<CommandLineArgsCallbackAnnotation>())
            await step.Callback(arguments);
        Assert.Equal("/opt/kvstore/KvStore.Server", node.Command);
        Assert.Empty(arguments.Args);
        Assert.Equal(7101, node.Annotations.OfType<EndpointAnnotation>().Single(e => e.Name == "client").Port);
    }

    [Fact]
    public async Task A_development_node_cannot_be_published()
    {
        await using var builder = CreateAppHost("--operation", "publish");
        Assert.Contains("AddConnectionString(\"kv\")",
            Assert.Throws<DistributedApplicationException>(() => builder.AddKvStore("kv")).Message);
    }

    [Fact]
    public async Task A_client_that_is_added_twice_has_one_health_check()
    {
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration.AddInMemoryCollection([new("ConnectionStrings:kv", "127.0.0.1:1")]);
        builder.AddKvStoreClient("kv").AddKvStoreClient("kv").AddKeyedKvStoreClient("kv").AddKeyedKvStoreClient("kv");

        await using var services = builder.Services.AddLogging().BuildServiceProvider();
        Assert.NotNull(services.GetRequiredService<HealthCheckService>());
        Assert.Equal(["kvstore", "kvstore_kv"], services.GetRequiredService<IOptions<HealthCheckServiceOptions>>()
            .Value.Registrations.Select(check => check.Name));
    }

    [Fact]
    public async Task Settings_come_from_configuration_and_apply_to_each_keyed_client()
    {
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration.AddInMemoryCollection([
            new("Aspire:KvStore:Client:DisableTracing", "true"),
            new("Aspire:KvStore:Client:orders:ConnectionString", "127.0.0.1:1"),
            new("Aspire:KvStore:Client:orders:DisableHealthChecks", "true"),
            new("ConnectionStrings:users", "127.0.0.1:2"),
        ]);
        builder.AddKeyedKvStoreClient("orders", settings => settings.DisableMetrics = true);
        builder.AddKeyedKvStoreClient("users", settings => settings.DisableMetrics = true);
        Assert.Contains("ConnectionStrings:absent",
            Assert.Throws<InvalidOperationException>(() => builder.AddKvStoreClient("absent")).Message);

        await using var services = builder.Services.BuildServiceProvider();
        Assert.NotSame(services.GetRequiredKeyedService<IKvClient>("orders"),
            services.GetRequiredKeyedService<IKvClient>("users"));
        Assert.Equal("kvstore_users", Assert.Single(services
            .GetRequiredService<IOptions<HealthCheckServiceOptions>>().Value
            .Registrations).Name);
        Assert.Null(services.GetService<TracerProvider>());
        Assert.Null(services.GetService<MeterProvider>());
    }

    public void Dispose()
    {
        _limit.Dispose();
        _data.Delete(recursive: true);
    }

    private static IDistributedApplicationTestingBuilder CreateAppHost(params string[] arguments)
    {
        var builder = DistributedApplicationTestingBuilder.Create(arguments, (options, _) =>
        {
            options.DisableDashboard = true;
            options.TrustDeveloperCertificate = false;
        });
        builder.Services.AddLogging(logging => logging.ClearProviders());
        return builder;
    }

    private async Task<KvClient> ConnectAsync(DistributedApplication app, string name)
    {
        await app.ResourceNotifications.WaitForResourceHealthyAsync(name, _limit.Token);
        return await KvClient.ConnectAsync((await app.GetConnectionStringAsync(name, _limit.Token))!,
            new KvClientOptions { Timeout = Wait.Limit }, _limit.Token);
    }

    private static async Task UseAsServiceAsync(string? connectionString)
    {
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration["ConnectionStrings:kv"] = connectionString;
        builder.Services.Configure<KvClientOptions>(options => options.Timeout = Wait.Limit);
        AspireSnippets.AspireClient(builder);
        var metrics = new List<Metric>();
        builder.Services.ConfigureOpenTelemetryMeterProvider(meters => meters.AddInMemoryExporter(metrics));
        using var host = builder.Build();
        await host.StartAsync();

        // Other tests make calls at the same time, so the span is recognized by its parent.
        var traced = new TaskCompletionSource<string>();
        using var parent = new Activity("request").Start();
        using var listener = new ActivityListener
        {
            ShouldListenTo = source => source.Name == "KvStore.Client",
            ActivityStopped = span =>
            {
                if (span.Parent == parent) traced.TrySetResult(span.DisplayName);
            },
        };
        parent.ActivityTraceFlags = ActivityTraceFlags.Recorded;
        // The listener does not sample, so a span exists only if the integration has subscribed to the source.
        ActivitySource.AddActivityListener(listener);
        await host.Services.GetRequiredService<IKvClient>().PutAsync(KvStoreHealthChecks.Key, "written");
        Assert.StartsWith("put", await traced.Task.WaitAsync(Wait.Limit));

        host.Services.GetRequiredService<MeterProvider>().ForceFlush();
        Assert.Contains(metrics, metric => metric.MeterName == "KvStore.Client");
        var health = await host.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync();
        Assert.Equal(HealthStatus.Healthy, health.Entries["kvstore"].Status);
        await host.StopAsync();
    }
}
