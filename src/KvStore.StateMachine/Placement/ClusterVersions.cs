namespace KvStore.StateMachine.Placement;

/// <summary>
/// The cluster version that each feature requires. The cluster map stores the current version. Nodes of an older
/// release cannot apply the commands of a newer version, so those commands are not proposed until the version is
/// raised.
/// </summary>
public static class ClusterVersions
{
    /// <summary>The version that is assumed for a node whose release does not report one.</summary>
    public const uint First = 1;

    /// <summary>The cluster map can change: nodes can be added and removed, and replicas can move.</summary>
    public const uint ChangingMap = 2;

    /// <summary>
    /// Backups can be restored: a put can set its key's version, and counters can start above those of another cluster.
    /// </summary>
    public const uint Restoring = 2;

    /// <summary>The cluster has users and roles, and each lease and client session can belong to a user.</summary>
    public const uint Users = 2;

    /// <summary>A continuous backup can place retention holds, and entries then carry a timestamp.</summary>
    public const uint HoldingHistory = 2;

    /// <summary>Groups reconcile their fences and leases after a recovery from quorum loss.</summary>
    public const uint Reconciling = 3;

    /// <summary>Keys can have a TTL, and a lease can end together with its last key.</summary>
    public const uint KeyTtl = 3;

    /// <summary>
    /// Entries record the cluster version, and a key's version stops at its maximum instead of wrapping.
    /// </summary>
    public const uint SaturatingVersions = 3;

    /// <summary>Snapshots span ranges and can hold their history, and conditions can test for changes.</summary>
    public const uint Snapshots = 3;

    /// <summary>Transactions span ranges and groups, and keys can be reserved.</summary>
    public const uint CrossRange = 3;

    /// <summary>Ranges split, move between groups and merge.</summary>
    public const uint MovingRanges = 3;

    /// <summary>
    /// The features that the etcd API needs: explicit compaction, sorted and filtered reads, and keyspace leases.
    /// </summary>
    public const uint Etcd = 3;

    /// <summary>A keyspace can be filled with the keys, revisions and leases of an etcd cluster.</summary>
    public const uint Migrating = 3;

    /// <summary>
    /// An explicit compaction and the quota move with their range, a refused merge changes no revision, and a merged
    /// range records the revisions that it has skipped.
    /// </summary>
    public const uint CompleteHandOffs = 4;

    /// <summary>A put in a transaction can add to the stored integer.</summary>
    public const uint IncrementingPuts = 4;

    /// <summary>A transaction can carry the id of the turn that the leader has granted it on a hot key.</summary>
    public const uint Turns = 4;

    /// <summary>Nodes have regions and can change their zones, and keyspaces have placement policies.</summary>
    public const uint Regions = 4;

    /// <summary>An etcd client can raise the NOSPACE alarm of its keyspace.</summary>
    public const uint SpaceAlarms = 4;

    /// <summary>The results of a transaction in an etcd keyspace have a higher limit.</summary>
    public const uint LargeEtcdResults = 4;

    /// <summary>
    /// An etcd keyspace accepts keys above 4 KiB, values above 3 MiB, and transactions under etcd's rules.
    /// </summary>
    public const uint LargeEtcdRecords = 4;

    /// <summary>A new leader extends the leases of etcd keyspaces.</summary>
    public const uint ExtendedEtcdLeases = 4;

    /// <summary>An etcd keyspace can have its own users and roles.</summary>
    public const uint EtcdAuth = 4;

    /// <summary>One command can store many keys.</summary>
    public const uint Loads = 4;

    /// <summary>The newest cluster version that this release supports.</summary>
    public const uint Newest = 5;

    /// <summary>The error for a change of the map that is rejected before it is proposed.</summary>
    internal static string UpgradeRequired(uint version) =>
        $"the cluster version is {version}, but changing nodes or replicas requires version {ChangingMap}: "
        + "run kvctl cluster upgrade";

    /// <summary>
    /// The error for a change of the map that is rejected during apply. It is part of the state hash, so its wording
    /// must never change.
    /// </summary>
    internal static string TooOld(uint version) =>
        $"the cluster version is {version}; nodes and replicas change from version {ChangingMap} on: "
        + "kvctl cluster upgrade";

    /// <summary>The error for a request that needs <see cref="Etcd"/>.</summary>
    internal static string EtcdRequired(uint version, string feature) =>
        $"the cluster version is {version}, but {feature} requires version {Etcd}: run kvctl cluster upgrade";

    /// <summary>The error for a request that needs <see cref="CrossRange"/>.</summary>
    internal static string CrossRangeRequired(uint version) =>
        $"the cluster version is {version}, but transactions across ranges, unchanged_since, snapshots and key "
        + $"reservations require version {CrossRange}: run kvctl cluster upgrade";
}
