using KvStore.StateMachine.Protos.Commands;

namespace KvStore.StateMachine.Standby;

/// <summary>
/// A group's copy of the cluster's role, which decides during apply whether clients may write. Only the apply worker
/// changes it, and any thread may read it.
/// </summary>
internal sealed class GroupRole
{
    private volatile GroupRoleRecord? _record;

    /// <summary>The role, or null if the cluster has always been a primary. The message must not be modified.</summary>
    public GroupRoleRecord? Record { get => _record; set => _record = value; }

    public ulong Fence => _record?.Fence ?? 0;

    /// <summary>Whether the group refuses the writes of clients, and expires neither keys nor leases.</summary>
    public bool IsClosed => _record is { Kind: not ClusterRoleKind.Primary };

    /// <summary>Whether only the restore of the whole cluster may write keys.</summary>
    public bool IsRestoring => _record is { RestoreLock.Length: > 0 };

    /// <summary>Whether another cluster may have newer writes, so that the group serves only stale reads.</summary>
    public bool IsReplaced => _record is { IsReplaced: true };

    /// <summary>Whether the group belongs to a standby, whose primary may have newer writes.</summary>
    public bool FollowsBackup => _record is { Kind: ClusterRoleKind.Standby or ClusterRoleKind.Promoting };

    /// <summary>Whether clients must not read a keyspace, because a standby is replacing its keys.</summary>
    public bool IsLoading(KeyspaceId keyspace) => Replaces(_record?.Load, keyspace);

    /// <summary>Whether the load of a full backup, if there is one, replaces the keys of a keyspace.</summary>
    public static bool Replaces(StandbyLoad? load, KeyspaceId keyspace) =>
        load is not null && !keyspace.IsIndex && !load.KeptIds.Contains(keyspace.Value);

    /// <summary>Whether a cluster follows a backup, which it does until its promotion is complete.</summary>
    public static bool IsStandby(ClusterRoleRecord? cluster) =>
        cluster?.Kind is ClusterRoleKind.Standby or ClusterRoleKind.Promoting;

    /// <summary>Returns the role that the groups of a cluster must have, or null if it has never changed.</summary>
    public static GroupRoleRecord? Of(ClusterRoleRecord? cluster) =>
        cluster is null ? null : new()
        {
            Kind = cluster.Kind, Fence = cluster.Fence, IsReplaced = cluster.IsReplaced, Load = cluster.Load,
            RestoreLock = cluster.RestoreLock,
        };
}
