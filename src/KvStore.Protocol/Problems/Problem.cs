using System.Text.Json;

namespace KvStore.Protocol.Problems;

/// <summary>Something that needs an operator's attention. All texts are full sentences.</summary>
/// <param name="Kind">The kind of problem.</param>
/// <param name="Summary">What is wrong. It names a cause only if the evidence allows no other.</param>
internal sealed record Problem(ProblemKind Kind, string Summary)
{
    /// <summary>Whether writes or backups are failing, or soon will.</summary>
    public bool IsCritical { get; init; }

    /// <summary>The nodes that have the problem, or none if it concerns the whole cluster.</summary>
    public IReadOnlyList<ulong> Nodes { get; init; } = [];

    public required string Evidence { get; init; }

    public required string Effect { get; init; }

    public required string Remedy { get; init; }

    /// <summary>The next command to run. It never discards data.</summary>
    public required string Command { get; init; }

    /// <summary>The heading in docs/operating/monitoring.md, or null if no alert covers the problem.</summary>
    public string? Runbook => RunbookOf(Kind);

    public static string NameOf(ProblemKind kind) => JsonNamingPolicy.SnakeCaseLower.ConvertName(kind.ToString());

    public static string? RunbookOf(ProblemKind kind) => kind switch
    {
        ProblemKind.NoResponse or ProblemKind.NoQuorum => "KvStoreMajorityDown",
        ProblemKind.NoLeader => "KvStoreNoLeader",
        ProblemKind.KeyspaceUnavailable => "KvStoreKeyspaceUnavailable",
        ProblemKind.NodeDown or ProblemKind.NodeFrozen or ProblemKind.NodeUnreachable
            or ProblemKind.NodeNotJoined => "KvStoreNodeDown",
        ProblemKind.NotReady => "KvStoreNotReady",
        ProblemKind.CutLink or ProblemKind.OneWayLink or ProblemKind.PacketLoss
            or ProblemKind.SlowLinks => "KvStoreLinkFaulty",
        ProblemKind.HangingDisk or ProblemKind.SlowDisk or ProblemKind.StarvedCpu
            or ProblemKind.LongGc => "KvStoreNodeSick",
        ProblemKind.DiskFull or ProblemKind.DiskNearlyFull => "KvStoreDiskFull",
        ProblemKind.MemoryFull => "KvStoreMemoryFull",
        ProblemKind.MemoryTight => "KvStoreMemoryTight",
        ProblemKind.ReplicaStopped => "KvStoreReplicaStopped",
        ProblemKind.Corruption => "KvStoreCorruptionFound",
        ProblemKind.ClockDrift => "KvStoreClockWrong",
        ProblemKind.CertificateExpiring => "KvStoreCertificateEnds",
        ProblemKind.TransactionStuck => "KvStoreTransactionStuck",
        ProblemKind.CallsFailing or ProblemKind.CallsThrottled or ProblemKind.LeaseTableFull => "KvStoreOperationsFail",
        ProblemKind.Overloaded => "KvStoreOverloaded",
        ProblemKind.CallsSlow => "KvStoreOperationsSlow",
        ProblemKind.ReplicaBehind => "KvStoreReplicaBehind",
        ProblemKind.LeadersChanging => "KvStoreLeadersChange",
        ProblemKind.CrashLoop => "KvStoreRestarts",
        ProblemKind.InternalError => "KvStoreInternalError",
        ProblemKind.DuplicateNode => "KvStoreDuplicateNode",
        ProblemKind.DirectoryRolledBack => "KvStoreDirectoryRolledBack",
        ProblemKind.DiskFilling => "KvStoreDiskFullSoon",
        ProblemKind.ScrubOverdue => "KvStoreScrubOverdue",
        ProblemKind.ConnectionsNearLimit => "KvStoreConnectionsNearLimit",
        ProblemKind.PrefixTooLarge => "KvStorePrefixTooLarge",
        ProblemKind.IndexFailed => "KvStoreIndexFailed",
        ProblemKind.BackupMissing => "KvStoreBackupMissing",
        ProblemKind.BackupHoldsHistory => "KvStoreBackupHoldsHistory",
        ProblemKind.StandbyLosesHistory => "KvStoreStandbyLosesHistory",
        ProblemKind.NodeUnencrypted => "KvStoreNodeUnencrypted",
        ProblemKind.UpgradeUnfinished => "KvStoreMixedVersions",
        ProblemKind.PlacementViolated => "KvStorePlacementViolated",
        ProblemKind.StaleBackup => "KvStoreBackupBehind",
        ProblemKind.BackupGap => "KvStoreBackupHistoryLost",
        ProblemKind.StandbyBehind => "KvStoreStandbyBehind",
        _ => null,
    };
}
