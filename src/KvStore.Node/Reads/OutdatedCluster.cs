using KvStore.Node.Replicas;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Standby;

namespace KvStore.Node.Reads;

/// <summary>
/// Keeps clients from reading outdated values in a standby, or in a primary that a standby has replaced. Every group
/// of the primary has applied its role before a switchover opens the standby.
/// </summary>
internal static class OutdatedCluster
{
    private static readonly NodeError OfStandby = new(NodeErrorCode.FailedPrecondition,
        "the cluster is a standby, so its data may be outdated. Connect to the primary, or read with the consistency "
        + "'stale'")
    {
        Reason = NodeErrorReason.Standby,
    };

    private static readonly NodeError OfReplacedPrimary = OfStandby with
    {
        Message = "the cluster is read-only and has been replaced by a standby, so its data may be outdated. Connect "
            + "to the promoted standby, or read with the consistency 'stale'",
    };

    /// <summary>Returns the error for a read that must not be stale, or null if the group may serve it.</summary>
    public static NodeError? RefusalIn(GroupRole? role) =>
        role is null ? null : role.IsReplaced ? OfReplacedPrimary : role.FollowsBackup ? OfStandby : null;

    /// <summary>Returns the error for a read that must not be stale, or null if the cluster may serve it.</summary>
    public static NodeError? RefusalIn(ClusterRoleRecord? role) =>
        role is { IsReplaced: true } ? OfReplacedPrimary : GroupRole.IsStandby(role) ? OfStandby : null;

    /// <summary>The error is transient for a watch, so that its client finds the open site.</summary>
    public static NodeError? WatchRefusalIn(GroupRole? role) => RefusalIn(role) is not { } refusal ? null
        : refusal with { Code = NodeErrorCode.Unavailable, RetryAfter = TimeSpan.FromMilliseconds(200) };

    /// <exception cref="NodeException">The cluster is outdated, and the read must not be stale.</exception>
    public static GroupReplica RequireCurrent(this GroupReplica replica, ReadConsistency consistency) =>
        RefusalIn(replica.Machine?.Role) is { } refusal && consistency != ReadConsistency.Stale
            ? throw new NodeException(refusal) : replica;
}
