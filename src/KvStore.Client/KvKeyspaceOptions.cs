namespace KvStore.Client;

/// <summary>The options of <see cref="IKvKeyspaces.CreateAsync"/>.</summary>
public sealed record KvKeyspaceOptions
{
    /// <summary>Where the keyspace may be split into ranges. It cannot be changed later.</summary>
    public KvSharding Sharding { get; init; } = KvSharding.Anywhere;

    /// <summary>
    /// Whether to create a keyspace for the etcd API, with its own leases and its own Raft group. It is never sharded,
    /// so <see cref="Sharding"/> is ignored.
    /// </summary>
    public bool IsEtcd { get; init; }

    /// <summary>
    /// Whether the keyspace has its own locks and elections, including those of recipes. Its clients then behave as
    /// with <see cref="KvLockScope.Keyspace"/>, whatever their setting is. With false, it shares them with
    /// <c>default</c> and other such keyspaces. The default is true from cluster version 10 on. It cannot be changed
    /// later.
    /// </summary>
    public bool OwnLocks { get => RequestedOwnLocks ?? true; init => RequestedOwnLocks = value; }

    /// <summary>Null unless the caller has chosen, so that an existing keyspace may have either scope.</summary>
    internal bool? RequestedOwnLocks { get; private init; }

    /// <summary>The limit on the size of all keys and values, or null for no quota.</summary>
    public long? QuotaBytes { get; init; }

    /// <summary>
    /// Whether to accept an existing keyspace with this name and sharding mode instead of failing. The existing
    /// keyspace keeps its quota. If <see cref="OwnLocks"/> is set, its lock scope must match.
    /// </summary>
    public bool IfNotExists { get; init; }
}
