using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;

namespace KvStore.Server.Health;

/// <summary>
/// The node behind the standard health service, <c>grpc.health.v1</c>, as load balancers and Kubernetes probes ask it.
/// The empty service name stands for the whole node.
/// </summary>
internal static class GrpcHealth
{
    /// <summary>
    /// How soon a watch of the health service hears of a change: the least that the publisher allows.
    /// </summary>
    private static readonly TimeSpan WatchPeriod = TimeSpan.FromSeconds(1);

    public static void AddNodeHealth(this IServiceCollection services, Func<string?> notReadyReason)
    {
        services.AddGrpcHealthChecks().AddCheck("node", new NodeHealthCheck(notReadyReason));
        services.Configure<HealthCheckPublisherOptions>(
            publisher => (publisher.Delay, publisher.Period) = (TimeSpan.Zero, WatchPeriod));
    }

    /// <summary>
    /// Returns the service that polls the node's health. Disposing its host does not stop its timer, which would keep
    /// the node in memory for the life of the process.
    /// </summary>
    public static IHostedService PublisherOf(IServiceProvider services) => services.GetServices<IHostedService>()
        .Single(service => service.GetType().Assembly == typeof(HealthCheckService).Assembly);
}
