using KvStore.Client.Internal;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace KvStore.Client;

/// <summary>Health checks that test the cluster through a client.</summary>
public static class KvStoreHealthChecks
{
    /// <summary>The key that the check reads, relative to the client's prefix. It does not have to exist.</summary>
    public const string Key = "health";

    /// <summary>
    /// Adds a health check named <c>kvstore</c>, like <see cref="AddKvStoreClient"/> with its defaults. An embedded
    /// node has a separate check, <c>AddKvStoreNode()</c>.
    /// </summary>
    public static IHealthChecksBuilder AddKvStore(this IHealthChecksBuilder builder) => builder.AddKvStoreClient();

    /// <summary>
    /// Adds a health check that performs a linearizable read of <see cref="Key"/>. The check is healthy if the client
    /// can reach the leader of that key's range and the leader has a quorum.
    /// </summary>
    /// <param name="builder">The builder that <c>AddHealthChecks()</c> returns.</param>
    /// <param name="name">The name of the check.</param>
    /// <param name="client">The name of a client that <c>AddKeyedKvStoreClient</c> added, or null for the unnamed
    /// client.</param>
    /// <param name="failureStatus">The status to report on failure, or null for unhealthy.</param>
    /// <param name="tags">Tags for filtering health checks.</param>
    /// <param name="timeout">The timeout of the read, or null for 2 s.</param>
    public static IHealthChecksBuilder AddKvStoreClient(this IHealthChecksBuilder builder, string name = "kvstore",
        string? client = null, HealthStatus? failureStatus = null, IEnumerable<string>? tags = null,
        TimeSpan? timeout = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        return builder.Add(
            new HealthCheckRegistration(name, provider => new ClusterHealthCheck(Find(provider, client), timeout),
                failureStatus, tags));
    }

    private static IKvClient Find(IServiceProvider provider, string? client) =>
        client is null ? provider.GetRequiredService<IKvClient>() : provider.GetRequiredKeyedService<IKvClient>(client);
}
