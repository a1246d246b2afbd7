using KvStore.Client;
using KvStore.Orleans;
using Microsoft.Extensions.Hosting;

namespace KvStore.Integrations.Tests.Snippets;

/// <summary>The C# blocks of docs/integrations/orleans.md.</summary>
internal static class OrleansSnippets
{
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
