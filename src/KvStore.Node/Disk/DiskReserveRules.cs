using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;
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
    /// Whether the command completes a transaction, a range split, move or merge, a keyspace drop or a recovery. Such a
    /// command is allowed even on a full disk, because reads or other operations wait for it, and the number of such
    /// commands is bounded.
    /// </summary>
    private static bool Concludes(GroupCommand command) => command.CommandCase switch
    {
        Case.FinishPart or Case.ResolvePart or Case.ForgetCommits or Case.ReleaseReservation => true,
        Case.DropRanges or Case.Reconcile or Case.AdoptRole => true,
        Case.HandOffStep => command.HandOffStep.Finish is not null,
        Case.ChangeClusterMap => command.ChangeClusterMap is { DropKeyspace: not null } or { ConfirmDrop: not null }
            or { HasCommitHandOff: true } or { AbortHandOff: not null } or { HasEndHandOff: true }
            or { AdoptRanges: not null }
            // No deletion is served before this raise.
            or { RaiseClusterVersion: ClusterVersions.Minimum },
        _ => false,
    };

    /// <summary>Whether the command frees space, is a step of a deletion, or keeps a lease from expiring.</summary>
    private static bool StoresNoData(GroupCommand command) => command.CommandCase switch
    {
        Case.OpenSession or Case.RegisterFence or Case.AdmitFence => true,
        // Acquiring a lock or a lease is allowed, because a job queue worker needs them to complete and delete a job,
        // which frees space. They cannot fill the disk, because the lock and lease tables have size limits. Leases in
        // an etcd keyspace are the exception: they are refused while space is low, as in etcd.
        Case.AcquireLock => true,
        Case.GrantLease => command.GrantLease.KeyspaceId == 0,
        Case.KeepLeasesAlive or Case.RevokeLease or Case.AdvanceLeases or Case.EndLeases or Case.ReleaseLeases => true,
        Case.CloseLeases or Case.ConfirmClosedLeases => true,
        Case.ReleaseLock or Case.WithdrawClaim or Case.RemoveFence or Case.ConfirmFenceRemoval => true,
        Case.CompactRange or Case.ExpireKeys or Case.ReleaseHistory or Case.SetIndexes => true,
        Case.DeleteLostKeys => true,
        // A continuous backup may report its progress, because history can be compacted only up to that point. A new
        // backup may not begin.
        Case.HoldHistory => !command.HoldHistory.Begin,
        Case.HoldSnapshot => command.HoldSnapshot.TimeToLiveUs == 0,
        Case.PreparePart => StoresNoData(command.PreparePart),
        // A part that this group has already prepared may always continue.
        Case.RerunPart => true,
        Case.DecideTransaction => command.DecideTransaction.OwnParts.All(own => StoresNoData(own.Part)),
        Case.Replicate => command.Replicate.Records.All(record => record.Version == 0)
            && !command.Replicate.Entries.Any(change => change.HasNewValue),
        Case.Migrate => command.Migrate.Abandon is not null,
        _ => false,
    };

    private static bool StoresNoData(PreparePart part) => part.IndexChanges is { } changes
        ? !changes.Entries.Any(change => change.HasNewValue)
        : part.Kind != PartKind.Transaction
            || !part.Shares.Any(share => HasPut(Transaction.Parser.ParseFrom(share.Transaction)));

    private static bool HasPut(Transaction transaction) => transaction.Success.Concat(transaction.Failure)
        .Any(operation => operation.Put is not null || (operation.Transaction is { } nested && HasPut(nested)));
}
