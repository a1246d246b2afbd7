using KvStore.Protocol.V1;

namespace KvStore.Protocol;

/// <summary>
/// Orders the clusters that replace each other. A cluster's generation is the number of its predecessors. Ids cannot
/// give this order, because a site that is wiped and promoted again has its old id.
/// </summary>
internal static class Generations
{
    /// <summary>The generation of a cluster that has not been promoted yet. It precedes every primary.</summary>
    public const int Standby = -1;

    /// <summary>
    /// The generation of a standby that was promoted as a trial. It precedes even a standby, so that a trial refuses
    /// every request that names a generation.
    /// </summary>
    public const int Trial = -2;

    /// <summary>
    /// Whether a node has refused a request for another cluster, and is not of an earlier generation. Released nodes
    /// distinguish that from the refusal of a standby or a predecessor only by its text.
    /// </summary>
    public static bool IsRefusalOfOtherCluster(string message) =>
        message.Contains("this node belongs to another cluster", StringComparison.Ordinal);

    /// <summary>Whether a node has refused a request because it is of another cluster, of any generation.</summary>
    public static bool IsRefusalOfOtherSite(string message) => IsRefusalOfOtherCluster(message)
        || message.Contains("this node belongs to a standby", StringComparison.Ordinal);

    public static int Of(ClusterRole? role) =>
        role is null ? 0 : Of(role.Kind, role.SourceClusterId, role.PredecessorIds.Count);

    /// <summary>A trial is open and has followed a source, but has not replaced it.</summary>
    public static int Of(ClusterRoleKind kind, string sourceClusterId, int predecessors) =>
        kind is ClusterRoleKind.Standby or ClusterRoleKind.Promoting ? Standby
        : predecessors == 0 && sourceClusterId.Length > 0 ? Trial : predecessors;
}
