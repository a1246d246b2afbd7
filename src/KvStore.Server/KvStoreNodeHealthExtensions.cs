using KvStore.Server.Health;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace KvStore.Server;

/// <summary>Extension methods that add the embedded node to the application's health checks.</summary>
public static class KvStoreNodeHealthExtensions
{
    private const string DefaultName = "kvstore-node";

    /// <summary>
    /// Adds a health check for the node of <see cref="KvStoreNodeExtensions.AddKvStoreNode"/>. The check is healthy
    /// while the node is ready, and otherwise reports the reason.
    /// </summary>
    /// <param name="failureStatus">
    /// The status to report while the node is not ready. The default is <see cref="HealthStatus.Unhealthy"/>.
    /// </param>
    public static IHealthChecksBuilder AddKvStoreNode(this IHealthChecksBuilder builder, string name = DefaultName,
        HealthStatus? failureStatus = null, IEnumerable<string>? tags = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        return builder.Add(new HealthCheckRegistration(name, static services =>
        {
            var node = services.GetRequiredService<KvStoreServer>();
            return new NodeHealthCheck(() => node.NotReadyReason);
        }, failureStatus, tags));
    }

    /// <summary>
    /// An alias of <see cref="AddKvStoreNode"/>. Use that method if the file also imports KvStore.Client, which has a
    /// health check named <c>AddKvStore</c> too.
    /// </summary>
    public static IHealthChecksBuilder AddKvStore(this IHealthChecksBuilder builder, string name = DefaultName,
        HealthStatus? failureStatus = null, IEnumerable<string>? tags = null) =>
        builder.AddKvStoreNode(name, failureStatus, tags);
}
