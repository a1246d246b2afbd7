using KvStore.Shared.Versions;
using KvStore.StateMachine.Placement;

namespace KvStore.Node;

/// <summary>Refuses requests that need a higher cluster version.</summary>
internal static class FeatureChecks
{
    /// <summary>
    /// The retry delay of a refusal that the SDK should retry. The SDK has already checked the cluster version, so the
    /// cause may be that this node's map lags behind an upgrade. SDKs up to release 0.4.0 recognize such a refusal only
    /// by this delay.
    /// </summary>
    public static readonly TimeSpan OutdatedMapDelay = TimeSpan.FromMilliseconds(100);

    /// <returns>The same map.</returns>
    /// <exception cref="NodeException">The cluster version is too low.</exception>
    public static ClusterMap Require(this ClusterMap map, ClusterFeature feature, TimeSpan retryAfter = default) =>
        map.Check(feature, retryAfter) is { } error ? throw new NodeException(error) : map;

    /// <summary>Returns the error that <see cref="Require"/> throws, or null if the feature is enabled.</summary>
    public static NodeError? Check(this ClusterMap map, ClusterFeature feature, TimeSpan retryAfter = default) =>
        feature.IsEnabledAt(map.ClusterVersion) ? null
            : new NodeError(NodeErrorCode.FailedPrecondition, feature.UpgradeMessage(map.ClusterVersion))
            {
                Reason = NodeErrorReason.ClusterVersionTooLow, RetryAfter = retryAfter,
            };
}
