using KvStore.Client.Internal.Recipes;
using Microsoft.Extensions.Configuration;

namespace KvStore.Client.Recipes;

/// <summary>A configuration provider that reads settings from the cluster and reloads them when they change.</summary>
/// <remarks>
/// <para>
/// The settings always come from one snapshot, so a change is never partly visible. While the cluster is reachable, a
/// watch delivers each change and triggers the reload token. While it is unreachable, the last values remain in effect,
/// and the provider catches up after reconnecting.
/// </para>
/// <para>Setting names are case-insensitive. If keys differ only in case, the last one in key order wins.</para>
/// </remarks>
/// <example>
/// <code>
/// var configuration = new ConfigurationBuilder()
///     .AddJsonFile("appsettings.json").AddKvStore(client, "config/shop/").Build();
/// await client.PutAsync("config/shop/Prices/Currency", "EUR");
/// ChangeToken.OnChange(configuration.GetReloadToken, () => Console.WriteLine(configuration["Prices:Currency"]));
/// </code>
/// </example>
public static class KvConfiguration
{
    /// <summary>Adds the keys under a prefix as settings, which override those of earlier sources.</summary>
    /// <param name="builder">The configuration builder.</param>
    /// <param name="client">The client whose default keyspace holds the settings. The caller disposes it after the
    /// configuration.</param>
    /// <param name="prefix">The key prefix, which must end with <c>/</c>. The rest of each key is the setting's name,
    /// with <c>/</c> replaced by <c>:</c>. Values are decoded as UTF-8.</param>
    /// <param name="start">The behaviour when the cluster is unreachable at startup. By default,
    /// <see cref="IConfigurationBuilder.Build"/> throws <see cref="KvUnavailableException"/>.</param>
    /// <exception cref="KvInvalidArgumentException">The prefix does not end with <c>/</c>, starts with <c>/</c>, or is
    /// longer than 2,000 bytes.</exception>
    public static IConfigurationBuilder AddKvStore(this IConfigurationBuilder builder, KvClient client, string prefix,
        KvConfigurationStart start = KvConfigurationStart.Required)
    {
        ArgumentNullException.ThrowIfNull(builder);
        return builder.Add(new KvConfigurationSource(client, prefix, start));
    }

    /// <inheritdoc cref="AddKvStore(IConfigurationBuilder, KvClient, string, KvConfigurationStart)"/>
    public static IConfigurationBuilder AddKvStore(this IConfigurationBuilder builder, IKvClient client, string prefix,
        KvConfigurationStart start = KvConfigurationStart.Required)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentNullException.ThrowIfNull(client);
        return builder.Add(ClientConfigurationSource.Sharing(client, RecipeNames.Prefix(prefix), start));
    }

    /// <summary>
    /// Adds the keys under a prefix as settings. The source creates its own client, which is disposed with the
    /// configuration, so it can be added before any service exists.
    /// </summary>
    /// <param name="builder">The configuration builder.</param>
    /// <param name="connectionString">The connection string, as for <see cref="KvClientOptions.Parse"/>.</param>
    /// <param name="prefix">The key prefix, which must end with <c>/</c>.</param>
    /// <param name="start">The behaviour when the cluster is unreachable at startup.</param>
    /// <exception cref="KvInvalidArgumentException">The connection string or the prefix is invalid.</exception>
    public static IConfigurationBuilder AddKvStore(this IConfigurationBuilder builder, string connectionString,
        string prefix, KvConfigurationStart start = KvConfigurationStart.Required) =>
        builder.AddKvStore(KvClientOptions.Parse(connectionString), prefix, start);

    /// <inheritdoc cref="AddKvStore(IConfigurationBuilder, string, string, KvConfigurationStart)" path="/summary"/>
    /// <param name="builder">The configuration builder.</param>
    /// <param name="options">The options of the client, including its endpoints.</param>
    /// <param name="prefix">The key prefix, which must end with <c>/</c>.</param>
    /// <param name="start">The behaviour when the cluster is unreachable at startup.</param>
    /// <exception cref="KvInvalidArgumentException">An option or the prefix is invalid.</exception>
    public static IConfigurationBuilder AddKvStore(this IConfigurationBuilder builder, KvClientOptions options,
        string prefix, KvConfigurationStart start = KvConfigurationStart.Required)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentNullException.ThrowIfNull(options);
        KvClient.Check(options);
        return builder.Add(ClientConfigurationSource.Owning(options, RecipeNames.Prefix(prefix), start));
    }
}
