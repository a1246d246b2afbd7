namespace KvStore.Protocol.Problems;

/// <summary>
/// The kinds of problems. Their names in snake case appear in JSON output and in a metric, so they must not change.
/// </summary>
internal enum ProblemKind
{
    NoResponse,
    NoQuorum,
    NoLeader,
    KeyspaceUnavailable,
    NodeDown,
    NodeFrozen,
    NodeUnreachable,
    NodeNotJoined,
    NoReport,
    NotReady,
    CutLink,
    OneWayLink,
    PacketLoss,
    SlowLinks,
    HangingDisk,
    SlowDisk,
    StarvedCpu,
    LongGc,
    DiskFull,
    DiskNearlyFull,
    MemoryFull,
    MemoryTight,
    ReplicaStopped,
    Corruption,
    ClockDrift,
    CertificateExpiring,
    RuntimeWarning,
    TransactionStuck,
    HotKey,
    SettingsDiffer,
    NodeUnencrypted,
    UpgradeUnfinished,
    PlacementViolated,
    StaleBackup,
    BackupGap,
    StandbyBehind,
}
