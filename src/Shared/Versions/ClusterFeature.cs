namespace KvStore.Shared.Versions;

/// <summary>
/// A feature that requires a cluster version. This table is compiled into the server, the SDK, the backup library and
/// kvctl. Nodes of an older release cannot apply the commands of a newer version, so a feature stays disabled until
/// the version is raised. The version of a released feature must never change. A feature up to the minimum version is
/// listed only while the replay of old logs, or other code that runs before the raise, depends on it.
/// </summary>
/// <param name="version">The first cluster version that has the feature.</param>
/// <param name="name">A singular noun phrase that names the feature in the error message.</param>
internal sealed class ClusterFeature(uint version, string name)
{
    public static readonly ClusterFeature ChangingMap = new(2, "changing nodes or replicas");

    public static readonly ClusterFeature Balancing = new(3, "balancing");
    public static readonly ClusterFeature Etcd = new(3, "the etcd API");
    public static readonly ClusterFeature Keyspaces = new(3, "creating or changing a keyspace");
    public static readonly ClusterFeature MovingRanges = new(3, "splitting, moving or merging ranges");
    public static readonly ClusterFeature Reconciling = new(3, "reconciling fences and leases after a recovery");
    public static readonly ClusterFeature RecordedBackups = new(3, "recording a backup");
    /// <summary>
    /// A key's version stops at its maximum instead of wrapping around. From the same cluster version on, log entries
    /// also record the cluster version.
    /// </summary>
    public static readonly ClusterFeature SaturatingVersions = new(3, "a key version that stops at its maximum");
    public static readonly ClusterFeature SpreadPrefixes = new(3, "spreading a prefix");

    /// <summary>
    /// Three changes to splits, moves and merges. An explicit compaction and the quota move with their range. A refused
    /// merge changes no revision. A merged range records the revisions that it has skipped.
    /// </summary>
    public static readonly ClusterFeature CompleteHandOffs = new(4, "moving a range with its compaction and quota");
    public static readonly ClusterFeature ExtendedEtcdLeases = new(4, "extending etcd leases after an election");
    /// <summary>Keys above 4 KiB, values above 3 MiB, and transactions under etcd's rules.</summary>
    public static readonly ClusterFeature LargeEtcdRecords = new(4, "a large record in an etcd keyspace");
    public static readonly ClusterFeature LargeEtcdResults = new(4, "a large result in an etcd keyspace");
    /// <summary>Nodes have regions and can change their zones, and keyspaces have placement policies.</summary>
    public static readonly ClusterFeature Regions = new(4, "a placement policy");
    public static readonly ClusterFeature SpaceAlarms = new(4, "raising an alarm");

    public static readonly ClusterFeature BoundedRetries = new(5, "limiting the stored results that an entry returns");
    public static readonly ClusterFeature IdempotencyKeys = new(5, "an idempotency key");
    public static readonly ClusterFeature MovingLargeRevisions = new(5, "moving a revision of more than 64 MiB");
    public static readonly ClusterFeature LockSurvival = new(5, "giving locks the strongest survival goal");
    public static readonly ClusterFeature AvoidingUnreachableGroups = new(5, "avoiding groups that are down");
    public static readonly ClusterFeature RecoveryAfterReplacement = new(5, "a recovery after kvctl node replace");
    public static readonly ClusterFeature RefusalCodes = new(5, "storing refusals as numeric codes");

    public static readonly ClusterFeature EntryUpdates = new(6, "one limit for all updates of a log entry");
    public static readonly ClusterFeature Indexes = new(6, "an index");
    /// <summary>
    /// Large results of idempotency keys are reduced to digests, and a split gives each part only its own keys.
    /// </summary>
    public static readonly ClusterFeature SmallStoredResults = new(6, "reducing the results of idempotency keys");
    public static readonly ClusterFeature ValueFlaws = new(6, "reporting why a value is not an integer or not JSON");
    public static readonly ClusterFeature WatchesAtBaseRevision = new(6, "watching a restored compaction revision");
    public static readonly ClusterFeature Standby = new(6, "a standby or read-only cluster");

    /// <summary>A standby keeps etcd's revisions and lease ids, and raised revisions stay below 10^14.</summary>
    public static readonly ClusterFeature EtcdContinuity = new(7, "keeping the revisions and leases of etcd keyspaces");
    public static readonly ClusterFeature NodeCapacity = new(7, "limiting a node's groups by its memory");
    public static readonly ClusterFeature RemovingGroups = new(7, "removing the group of a dropped etcd keyspace");
    public static readonly ClusterFeature BoundedTombstones = new(7, "forgetting old ranges and dropped keyspaces");
    public static readonly ClusterFeature EnforcedRebuilds = new(7, "enforcing a unique index during its rebuild");
    /// <summary>A standby maintains its indexes, and refuses reads of the keyspaces that it is loading.</summary>
    public static readonly ClusterFeature StandbyQueries = new(7, "an index query on a standby");
    public static readonly ClusterFeature RecordFlaws = new(7, "reporting why an indexed record is not JSON");

    public static readonly ClusterFeature ClosingLeases = new(8, "closing a lease in every group before it ends");
    public static readonly ClusterFeature EvictingLeaders = new(8, "evicting the leaders of a node");
    public static readonly ClusterFeature WholeRefusedKeys = new(8, "storing whole keys in the refusals of indexes");

    /// <summary>Checkpoints have page digests and a tail list, and a start repairs a record log or the WAL.</summary>
    public static readonly ClusterFeature DiskProtection = new(9, "storing page digests and salvaging the WAL");
    public static readonly ClusterFeature ExactPreviews = new(9, "validating an index query in a parallel commit");
    public static readonly ClusterFeature DeletionCauses = new(9, "recording the cause of a deletion");

    public static readonly ClusterFeature SignOuts = new(10, "ending a console session on all nodes");
    public static readonly ClusterFeature StaleOnlyStandbys = new(10, "refusing read-only transactions on a standby");
    /// <summary>It changes no state, but nodes of earlier releases would present the trial as a primary.</summary>
    public static readonly ClusterFeature TrialPromotions = new(10, "a trial promotion");
    public static readonly ClusterFeature ClosedRestores = new(10, "closing a cluster during its restore");
    public static readonly ClusterFeature CountedDowntime = new(10, "counting downtime against the TTLs of keys");
    public static readonly ClusterFeature DroppedGrants = new(10, "removing the grants of a dropped keyspace");
    public static readonly ClusterFeature OwnLocksByDefault = new(10, "giving a new keyspace its own locks by default");
    /// <summary>It changes no state, but nodes of earlier releases would refuse the scan's resume token.</summary>
    public static readonly ClusterFeature SnapshotScans = new(10, "a gRPC scan of several ranges from one snapshot");
    /// <summary>It changes no state, but a node of an earlier release could not serve a forwarded call.</summary>
    public static readonly ClusterFeature OrderedWrites = new(10, "a request with several writes of one key");
    public static readonly ClusterFeature LeasedCounters = new(10, "keeping the lease of an incremented key");

    public uint Version => version;

    public string Name => name;

    public bool IsEnabledAt(long clusterVersion) => clusterVersion >= version;

    /// <summary>The error message for a request that needs this feature at a lower cluster version.</summary>
    public string UpgradeMessage(long clusterVersion) => FormattableString.Invariant(
        $"the cluster version is {clusterVersion}, but {name} requires version {version}: run kvctl cluster upgrade");
}
