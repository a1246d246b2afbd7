using Aspire.Hosting;
using KvStore.Aspire.Client;
using KvStore.Aspire.Hosting;
using KvStore.Caching;
using KvStore.Client;
using KvStore.DataProtection;
using KvStore.Integrations.Tests.Support;
using KvStore.Orleans;
using KvStore.RateLimiting;
using KvStore.ServiceDiscovery;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace KvStore.Integrations.Tests;

/// <summary>
/// The C# blocks of the pages under docs/integrations. The tests configure their applications with these methods, and
/// <see cref="ManualTests"/> compares them with the pages.
/// </summary>
internal static class ManualSnippets
{
    public static void Caching(WebApplicationBuilder builder)
    {
        builder.Services.AddKvStoreClient("127.0.0.1:7101");
        builder.Services.AddKvStoreCache();
    }

    public static void CacheUsers(WebApplicationBuilder builder)
    {
        builder.Services.AddSession();
        builder.Services.AddHybridCache();
    }

    public static void DataProtection(WebApplicationBuilder builder)
    {
        builder.Services.AddKvStoreClient("127.0.0.1:7101");
        builder.Services.AddDataProtection().SetApplicationName("shop").PersistKeysToKvStore();
    }

    public static void ServiceDiscovery(WebApplicationBuilder builder)
    {
        builder.Services.AddKvStoreClient("127.0.0.1:7101").AddKvStoreServiceEndpointProvider();
        builder.Services.AddHttpClient("billing", http => http.BaseAddress = new("http://billing"))
            .AddServiceDiscovery();
    }

    public static void ServiceRegistration(WebApplicationBuilder builder, string publicUrl)
    {
        builder.Services.AddKvStoreServiceRegistration("billing", publicUrl);
    }

    public static WebApplication RateLimiting(WebApplicationBuilder builder)
    {
        builder.Services.AddRateLimiter(limits => limits.AddKvStoreLimiter("api", 100, TimeSpan.FromHours(1)));
        var app = builder.Build();
        app.UseRateLimiter();
        app.MapGet("/", () => "Hello").RequireRateLimiting("api");
        return app;
    }

    public static void RateLimitPerUser(WebApplicationBuilder builder)
    {
        builder.Services.AddRateLimiter(limits =>
        {
            limits.RejectionStatusCode = StatusCodes.Status429TooManyRequests;
            var perUser = new KvFixedWindowOptions { PermitLimit = 3, Window = TimeSpan.FromHours(1) };
            limits.AddKvStoreLimiter("exports", perUser, context => context.User.Identity?.Name);
        });
    }

    public static void AppHost(IDistributedApplicationBuilder builder)
    {
        var kv = builder.AddKvStore("kv");
        builder.AddProject<Projects.Api>("api").WithReference(kv).WaitFor(kv);
    }

    public static void AspireClient(IHostApplicationBuilder builder)
    {
        builder.AddKvStoreClient("kv");
    }

    public static void Silo(IHostApplicationBuilder builder)
    {
        builder.Services.AddKvStoreClient("127.0.0.1:7101");
        builder.UseOrleans(silo =>
            silo.UseKvStoreClustering().AddKvStoreGrainStorageAsDefault().UseKvStoreReminderService());
    }

    public static void OrleansClient(IHostApplicationBuilder builder)
    {
        builder.Services.AddKvStoreClient("127.0.0.1:7101");
        builder.UseOrleansClient(orleans => orleans.UseKvStoreClustering());
    }
}
