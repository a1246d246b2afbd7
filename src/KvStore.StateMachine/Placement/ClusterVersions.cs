using System.Diagnostics.CodeAnalysis;
using KvStore.Shared.Versions;

namespace KvStore.StateMachine.Placement;

/// <summary>
/// The cluster versions that this release supports. <see cref="ClusterFeature"/> lists the features of each version.
/// </summary>
public static class ClusterVersions
{
    /// <summary>The oldest cluster version whose data this release opens.</summary>
    public const uint First = 1;

    /// <summary>
    /// The oldest cluster version at which this release serves requests, which is that of the previous release. The
    /// nodes raise an older cluster to this version by themselves, and refuse peers that do not support it.
    /// </summary>
    public const uint Minimum = 9;

    /// <summary>The newest cluster version that this release supports.</summary>
    public const uint Newest = 10;

    /// <summary>Whether the map exists and its cluster version has the feature.</summary>
    internal static bool Supports([NotNullWhen(true)] this ClusterMap? map, ClusterFeature feature) =>
        map is not null && feature.IsEnabledAt(map.ClusterVersion);

    /// <summary>Whether the map exists and its cluster version is below <see cref="Minimum"/>.</summary>
    internal static bool AwaitsRaise([NotNullWhen(true)] this ClusterMap? map) => map is { ClusterVersion: < Minimum };
}
