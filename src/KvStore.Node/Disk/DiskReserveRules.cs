using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using Case = KvStore.StateMachine.Protos.Commands.GroupCommand.CommandOneofCase;

namespace KvStore.Node.Disk;

/// <summary>
/// Decides which proposals may use the disk reserve. The rules apply before a command is proposed, so replicas of
/// different releases need not agree on them.
/// </summary>
internal static class DiskReserveRules
{
    /// <summary>
    /// Whether a batch may be proposed at this disk level. On a nearly full disk, the whole batch is refused if any of
    /// its commands may store a value.
    /// </summary>
    public static bool Permits(DiskLevel level, in ValidatedCommands commands) =>
        level == DiskLevel.Roomy || (level == DiskLevel.NearlyFull && !commands.StoresValues);

    public static bool Permits(DiskLevel level, GroupCommand command) =>
        level == DiskLevel.Roomy || Concludes(command) || (level == DiskLevel.NearlyFull && StoresNoData(command));

    /// <summary>
    /// Whether the command ends a transaction, a hand-off, a drop or a recovery. It is never refused, because reads or
    /// other operations wait for it, and the number of such commands is bounded.
    /// </summary>
    private static bool Concludes(GroupCommand command) => command.CommandCase switch
    {
        Case.FinishPart or Case.ResolvePart or Case.ForgetCommits or Case.ReleaseReservation => true,
        Case.DropRanges or Case.Reconcile => true,
        Case.HandOffStep => command.HandOffStep.Finish is not null,
        Case.ChangeClusterMap => command.ChangeClusterMap is { DropKeyspace: not null } or { ConfirmDrop: not null }
            or { HasCommitHandOff: true } or { AbortHandOff: not null } or { HasEndHandOff: true }
            or { AdoptRanges: not null },
        _ => false,
    };

    /// <summary>Whether the command frees space, is a step of a deletion, or keeps a lease from expiring.</summary>
    private static bool StoresNoData(GroupCommand command) => command.CommandCase switch
    {
        Case.OpenSession or Case.RegisterFence or Case.AdmitFence => true,
        // A job queue's worker needs a lock before it can complete and delete a job, and the lock and lease tables have
        // size limits. As in etcd, an etcd keyspace grants no lease while space is short.
        Case.AcquireLock => true,
        Case.GrantLease => command.GrantLease.KeyspaceId == 0,
        Case.KeepLeasesAlive or Case.RevokeLease or Case.AdvanceLeases or Case.EndLeases or Case.ReleaseLeases => true,
        Case.ReleaseLock or Case.WithdrawClaim or Case.RemoveFence or Case.ConfirmFenceRemoval => true,
        Case.CompactRange or Case.ExpireKeys or Case.ReleaseHistory => true,
        // History is compacted only as far as continuous backups have reported their progress.
        Case.HoldHistory => !command.HoldHistory.Begin,
        Case.HoldSnapshot => command.HoldSnapshot.TimeToLiveUs == 0,
        Case.PreparePart => command.PreparePart.Kind != PartKind.Transaction
            || !command.PreparePart.Shares.Any(share => HasPut(Transaction.Parser.ParseFrom(share.Transaction))),
        // Both commands continue a transaction whose part this group has already accepted.
        Case.RerunPart or Case.DecideTransaction => true,
        Case.Migrate => command.Migrate.Abandon is not null,
        _ => false,
    };

    private static bool HasPut(Transaction transaction) => transaction.Success.Concat(transaction.Failure)
        .Any(operation => operation.Put is not null || (operation.Transaction is { } nested && HasPut(nested)));
}
