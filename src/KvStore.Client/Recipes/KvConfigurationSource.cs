using KvStore.Client.Internal.Recipes;
using Microsoft.Extensions.Configuration;

namespace KvStore.Client.Recipes;

/// <summary>
/// A configuration source that reads the keys under a prefix and reloads them when they change.
/// <see cref="KvConfiguration.AddKvStore(IConfigurationBuilder, KvClient, string, KvConfigurationStart)"/> adds it.
/// </summary>
public sealed class KvConfigurationSource : IConfigurationSource
{
    /// <summary>Creates the source.</summary>
    /// <param name="client">The client whose default keyspace holds the settings. The caller disposes it after the
    /// configuration.</param>
    /// <param name="prefix">The key prefix, which must end with <c>/</c>. The rest of each key is the setting's name,
    /// with <c>/</c> replaced by <c>:</c>.</param>
    /// <param name="start">The behaviour when the cluster is unreachable at startup.</param>
    /// <exception cref="KvInvalidArgumentException">The prefix does not end with <c>/</c>, starts with <c>/</c>, or is
    /// longer than 2,000 bytes.</exception>
    public KvConfigurationSource(KvClient client, string prefix,
        KvConfigurationStart start = KvConfigurationStart.Required)
    {
        ArgumentNullException.ThrowIfNull(client);
        (Client, Prefix, Start) = (client, RecipeNames.Prefix(prefix), start);
    }

    /// <summary>The client that reads and watches the keys.</summary>
    public KvClient Client { get; }

    /// <summary>The prefix of the keys.</summary>
    public string Prefix { get; }

    /// <summary>The behaviour when the cluster is unreachable at startup.</summary>
    public KvConfigurationStart Start { get; }

    /// <inheritdoc/>
    public IConfigurationProvider Build(IConfigurationBuilder builder) =>
        new KvConfigurationProvider(Client, Prefix, Start, ownedClient: null);
}
