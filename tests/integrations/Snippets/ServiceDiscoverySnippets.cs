using KvStore.Client;
using KvStore.ServiceDiscovery;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;

namespace KvStore.Integrations.Tests.Snippets;

/// <summary>The C# blocks of docs/integrations/service-discovery.md.</summary>
internal static class ServiceDiscoverySnippets
{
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
}
