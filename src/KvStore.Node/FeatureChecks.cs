using KvStore.Shared.Versions;
using KvStore.StateMachine.Placement;

namespace KvStore.Node;

/// <summary>Refuses requests that need a higher cluster version.</summary>
internal static class FeatureChecks
{
    /// <summary>Returns the error for a request that precedes the raise to the minimum version, or null.</summary>
    public static NodeError? CheckMinimum(this ClusterMap? map) => !map.AwaitsRaise() ? null
        : new NodeError(NodeErrorCode.Unavailable,
            $"the cluster version is {map.ClusterVersion}, and this node serves requests only after a quorum has "
            + $"raised it to {ClusterVersions.Minimum}; start the other nodes with this release")
        {
            RetryAfter = TimeSpan.FromMilliseconds(100),
        };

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
