using KvStore.Shared.Versions;
using KvStore.StateMachine.Placement;

namespace KvStore.Node;

/// <summary>Refuses requests that need a higher cluster version.</summary>
internal static class FeatureChecks
{
    /// <summary>
    /// The retry delay for a "cluster version too low" error that the SDK should retry. The SDK checks the cluster
    /// version before it sends a request, so the error may only mean that this node's cluster map does not show the
    /// upgrade yet. SDKs up to release 0.4.0 recognize the error as retryable only by this delay.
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
                RequiredClusterVersion = feature.Version,
            };
}
