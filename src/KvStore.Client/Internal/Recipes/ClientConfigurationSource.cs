using KvStore.Client.Recipes;
using Microsoft.Extensions.Configuration;

namespace KvStore.Client.Internal.Recipes;

/// <summary>A configuration source for any client. A source can be built several times.</summary>
internal sealed class ClientConfigurationSource(Func<KvConfigurationProvider> build) : IConfigurationSource
{
    /// <summary>Reads through a client that the application owns.</summary>
    public static ClientConfigurationSource Sharing(IKvClient client, string prefix, KvConfigurationStart start) =>
        new(() => new KvConfigurationProvider(client, prefix, start, ownedClient: null));

    /// <summary>Creates a client for each provider, which disposes it.</summary>
    public static ClientConfigurationSource Owning(KvClientOptions options, string prefix,
        KvConfigurationStart start) => new(() =>
    {
        var client = KvClient.Create([], options);
        return new KvConfigurationProvider(client, prefix, start, client);
    });

    public IConfigurationProvider Build(IConfigurationBuilder builder) => build();
}
