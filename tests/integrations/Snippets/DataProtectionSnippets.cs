using KvStore.Client;
using KvStore.DataProtection;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.Extensions.DependencyInjection;

namespace KvStore.Integrations.Tests.Snippets;

/// <summary>The C# blocks of docs/integrations/data-protection.md.</summary>
internal static class DataProtectionSnippets
{
    public static void DataProtection(WebApplicationBuilder builder)
    {
        builder.Services.AddKvStoreClient("127.0.0.1:7101");
        builder.Services.AddDataProtection().SetApplicationName("shop").PersistKeysToKvStore();
    }
}
