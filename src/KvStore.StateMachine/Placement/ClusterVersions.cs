using System.Diagnostics.CodeAnalysis;
using KvStore.Shared.Versions;

namespace KvStore.StateMachine.Placement;

/// <summary>
/// The cluster versions that this release supports. <see cref="ClusterFeature"/> lists the features of each version.
/// </summary>
public static class ClusterVersions
{
    /// <summary>The version that is assumed for a node whose release does not report one.</summary>
    public const uint First = 1;

    /// <summary>The newest cluster version that this release supports.</summary>
    public const uint Newest = 10;

    /// <summary>Whether the map exists and its cluster version has the feature.</summary>
    internal static bool Supports([NotNullWhen(true)] this ClusterMap? map, ClusterFeature feature) =>
        map is not null && feature.IsEnabledAt(map.ClusterVersion);
}
