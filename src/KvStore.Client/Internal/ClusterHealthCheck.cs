using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace KvStore.Client.Internal;

/// <summary>A health check that passes if the cluster answers a linearizable read within the timeout.</summary>
internal sealed class ClusterHealthCheck(IKvClient client, TimeSpan? timeout) : IHealthCheck
{
    private static readonly TimeSpan DefaultTimeout = TimeSpan.FromSeconds(2);

    public async Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context,
        CancellationToken cancellationToken = default)
    {
        try
        {
            await client.GetAsync(KvStoreHealthChecks.Key, new KvReadOptions { Timeout = timeout ?? DefaultTimeout },
                cancellationToken).ConfigureAwait(false);
            return HealthCheckResult.Healthy();
        }
        catch (KvException e)
        {
            return new HealthCheckResult(context.Registration.FailureStatus, e.Message, e);
        }
    }
}
