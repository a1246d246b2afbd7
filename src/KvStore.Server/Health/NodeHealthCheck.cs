using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace KvStore.Server.Health;

/// <summary>A health check that is healthy while the node is ready to serve.</summary>
/// <param name="notReadyReason">Returns the reason why the node is not ready, or null if it is ready.</param>
internal sealed class NodeHealthCheck(Func<string?> notReadyReason) : IHealthCheck
{
    public Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context,
        CancellationToken cancellationToken = default) =>
        Task.FromResult(notReadyReason() is { } reason
            ? new HealthCheckResult(context.Registration.FailureStatus, reason) : HealthCheckResult.Healthy());
}
