namespace KvStore.StateMachine.Placement;

/// <summary>
/// What a cluster version allows. The map holds the version; nodes that know only an older one cannot apply the
/// commands of a newer one, so nobody proposes them before it is raised.
/// </summary>
public static class ClusterVersions
{
    /// <summary>What a node of a release that says nothing knows.</summary>
    public const uint First = 1;

    /// <summary>The map changes: nodes come and go, replicas move.</summary>
    public const uint ChangingMap = 2;

    /// <summary>A backup is restored: puts give versions, and numbers start above those of another cluster.</summary>
    public const uint Restoring = 2;

    /// <summary>There are users and roles, and leases and client sessions are theirs.</summary>
    public const uint Users = 2;

    /// <summary>A continuous backup holds history, and entries name their second for it.</summary>
    public const uint HoldingHistory = 2;

    /// <summary>Groups reconcile their fences and leases after a recovery from quorum loss.</summary>
    public const uint Reconciling = 3;

    /// <summary>Keys can have a TTL, and a lease can end together with its last key.</summary>
    public const uint KeyTtl = 3;

    /// <summary>Entries name the cluster version, and a key's version stops at its maximum.</summary>
    public const uint SaturatingVersions = 3;

    /// <summary>Snapshots span ranges and can hold their history, and conditions can test for changes.</summary>
    public const uint Snapshots = 3;

    /// <summary>Transactions span ranges and groups, and keys can be reserved.</summary>
    public const uint CrossRange = 3;

    /// <summary>Ranges split, move between groups and merge.</summary>
    public const uint MovingRanges = 3;

    /// <summary>What the etcd API needs: explicit compaction, sorted and filtered reads, keyspace leases.</summary>
    public const uint Etcd = 3;

    /// <summary>A keyspace can be filled with the keys, revisions and leases of an etcd cluster.</summary>
    public const uint Migrating = 3;

    /// <summary>
    /// An explicit compaction and the quota travel with their range, a refused merge changes no revision, and a merged
    /// range remembers the revisions that it has skipped.
    /// </summary>
    public const uint CompleteHandOffs = 4;

    /// <summary>A put in a transaction can add to the stored integer.</summary>
    public const uint IncrementingPuts = 4;

    /// <summary>A transaction can name the turn that its key's leader has granted.</summary>
    public const uint Turns = 4;

    /// <summary>Nodes have regions and can change their zones, and keyspaces have placement policies.</summary>
    public const uint Regions = 4;

    /// <summary>An etcd client can raise the NOSPACE alarm of its keyspace.</summary>
    public const uint SpaceAlarms = 4;

    /// <summary>The results of a transaction in an etcd keyspace have a higher limit.</summary>
    public const uint LargeEtcdResults = 4;

    /// <summary>An etcd keyspace can have keys above 4 KiB and values above 3 MiB, and etcd's transactions.</summary>
    public const uint LargeEtcdRecords = 4;

    /// <summary>A new leader extends the leases of etcd keyspaces.</summary>
    public const uint ExtendedEtcdLeases = 4;

    /// <summary>An etcd keyspace can have its own users and roles.</summary>
    public const uint EtcdAuth = 4;

    /// <summary>One command can store many keys.</summary>
    public const uint Loads = 4;

    /// <summary>The newest cluster version that this release supports.</summary>
    public const uint Newest = 4;

    /// <summary>The error for a change of the map that is rejected before it is proposed.</summary>
    internal static string UpgradeRequired(uint version) =>
        $"the cluster version is {version}, but changing nodes or replicas requires version {ChangingMap}: "
        + "run kvctl cluster upgrade";

    /// <summary>The same rejection during apply. It is part of the state hash, so its wording is fixed.</summary>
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
