using KvStore.Shared.Versions;
using KvStore.StateMachine.Placement;

namespace KvStore.Node;

/// <summary>Refuses requests that need a higher cluster version.</summary>
internal static class FeatureChecks
{
    /// <returns>The same map.</returns>
    /// <exception cref="NodeException">The cluster version is too low.</exception>
    public static ClusterMap Require(this ClusterMap map, ClusterFeature feature) =>
        map.Check(feature) is { } error ? throw new NodeException(error) : map;

    /// <summary>Returns the error that <see cref="Require"/> throws, or null if the feature is enabled.</summary>
    public static NodeError? Check(this ClusterMap map, ClusterFeature feature) =>
        feature.IsEnabledAt(map.ClusterVersion) ? null
            : new NodeError(NodeErrorCode.FailedPrecondition, feature.UpgradeMessage(map.ClusterVersion))
            {
                Reason = NodeErrorReason.ClusterVersionTooLow, RequiredClusterVersion = feature.Version,
            };
}
