using Aspire.Hosting;
using KvStore.Aspire.Client;
using KvStore.Aspire.Hosting;
using KvStore.Integrations.Tests.Support;
using Microsoft.Extensions.Hosting;

namespace KvStore.Integrations.Tests.Snippets;

/// <summary>The C# blocks of docs/integrations/aspire.md.</summary>
internal static class AspireSnippets
{
    public static void AppHost(IDistributedApplicationBuilder builder)
    {
        var kv = builder.AddKvStore("kv");
        builder.AddProject<Projects.Api>("api").WithReference(kv).WaitFor(kv);
    }

    public static void AspireClient(IHostApplicationBuilder builder)
    {
        builder.AddKvStoreClient("kv");
    }
}
