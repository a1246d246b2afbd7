using KvStore.Caching;
using KvStore.Client;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;

namespace KvStore.Integrations.Tests.Snippets;

/// <summary>The C# blocks of docs/integrations/caching.md.</summary>
internal static class CachingSnippets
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
}
