using KvStore.Shared.Versions;

namespace KvStore.Client.Internal;

/// <summary>
/// Checks that the cluster has a feature. The client must check before it sends a request, because nodes of earlier
/// releases ignore unknown fields.
/// </summary>
internal static class FeatureChecks
{
    /// <exception cref="KvPreconditionFailedException">The cluster version is too low.</exception>
    public static async ValueTask RequireAsync(this KvClient client, ClusterFeature feature, TimeSpan timeout,
        CancellationToken cancellationToken)
    {
        if (await client.SupportsAsync(feature, timeout, cancellationToken).ConfigureAwait(false)) return;
        var failure = new Failure(Protocol.V1.ErrorCode.FailedPrecondition,
            feature.UpgradeMessage(client.Dispatcher.Topology.ClusterVersion))
        {
            Reason = KvErrorReason.ClusterVersionTooLow,
        };
        throw FailureTranslation.ToException(failure, failure.Message, KvOutcome.NotApplied);
    }

    /// <summary>Refreshes the cluster map before it concludes that the feature is missing.</summary>
    /// <exception cref="KvException">No node returned the cluster map.</exception>
    public static ValueTask<bool> SupportsAsync(this KvClient client, ClusterFeature feature, TimeSpan timeout,
        CancellationToken cancellationToken) => client.Dispatcher.Topology.Supports(feature)
        ? new(true) : RefreshForAsync(client, feature, timeout, cancellationToken);

    private static async ValueTask<bool> RefreshForAsync(KvClient client, ClusterFeature feature, TimeSpan timeout,
        CancellationToken cancellationToken)
    {
        var dispatcher = client.Dispatcher;
        var topology = dispatcher.Topology;
        var deadline = dispatcher.DeadlineAfter(timeout);

        for (var (maps, failures) = (0, 0); !topology.Supports(feature) && !topology.MayRefuseAfter(maps);)
        {
            ObjectDisposedException.ThrowIf(client.IsDisposed, client);
            var failure = await topology.RefreshAsync().WaitAsync(cancellationToken).ConfigureAwait(false);
            if (failure is null) maps++;
            else if (failure.IsFinal || dispatcher.Now >= deadline)
                throw FailureTranslation.ToException(failure,
                    $"could not check the cluster version: {failure.Message}", KvOutcome.NotApplied);
            else
                await Task.Delay(dispatcher.Pause(failures++), client.Options.TimeProvider, cancellationToken)
                    .ConfigureAwait(false);
        }

        return topology.Supports(feature);
    }
}
