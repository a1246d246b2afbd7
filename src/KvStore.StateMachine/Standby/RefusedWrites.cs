using System.Text;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;
using KvStore.Storage.Engine;
using Case = KvStore.StateMachine.Protos.Commands.GroupCommand.CommandOneofCase;
using MapCase = KvStore.StateMachine.Protos.Commands.ChangeClusterMap.ChangeOneofCase;

namespace KvStore.StateMachine.Standby;

/// <summary>Decides which commands a cluster refuses while it is a standby, read-only or being restored.</summary>
internal static class RefusedWrites
{
    /// <summary>Returns the refusal of a client's command, or null if the command may be executed.</summary>
    public static CommandResult? Check(EntryContext entry, scoped in CommandView command, Revision revision) =>
        entry.Role.IsClosed && (RefusesReads(entry) || MayWrite(command))
            ? entry.Refuse(CommandStatus.FailedPrecondition, revision, RefusalIn(entry.Role.Record!.Kind)) : null;

    /// <summary>
    /// Returns the refusal of a group command, or null if it may be applied. A transaction that was prepared before
    /// the group was closed can still commit. A snapshot waits for such transactions, so it contains the last write.
    /// </summary>
    public static CommandResult? Check(EntryContext entry, GroupCommand command, ClusterMap? map)
    {
        var refusal = command.CommandCase switch
        {
            Case.ChangeClusterMap when map?.Role is { RestoreLock.Length: > 0 }
                && command.ChangeClusterMap is { DropKeyspace: not null, FollowerFence: 0 } =>
                new Refusal(RefusalCode.ClusterIsRestoring),
            Case.ChangeClusterMap => CheckChange(GroupRole.Of(map?.Role), command.ChangeClusterMap.FollowerFence,
                IsDefinition(command.ChangeClusterMap)),
            Case.ChangeUsers => CheckChange(GroupRole.Of(map?.Role), command.ChangeUsers.FollowerFence,
                ComesFromSource(command.ChangeUsers, map?.Role)),
            // Only a restore is a write. A recovery skips lease numbers, and a new group keeps its ranges.
            Case.StartAbove => CheckChange(entry.Role.Record, command.StartAbove.FollowerFence,
                command.StartAbove is { LeaseGap: 0, KeepsRanges: false }),
            _ => CheckChange(entry.Role.Record, fence: 0, entry.Role.IsClosed && NeedsOpenGroup(entry, command)),
        };
        return refusal is not null ? entry.Refuse(refusal)
            : command.PreparePart is { } part ? CheckRead(entry, new KeyspaceId(part.KeyspaceId)) : null;
    }

    /// <summary>Returns the transient refusal of a transaction that reads keys which a standby is loading.</summary>
    public static CommandResult? CheckRead(EntryContext entry, KeyspaceId keyspace) => entry.Role.IsLoading(keyspace)
        ? entry.Refuse(CommandStatus.ResourceExhausted, default, new(RefusalCode.StandbyIsLoading)) : null;

    /// <summary>Whether a command is a client's write, which an unfinished restore could undo.</summary>
    public static bool DisturbsRestore(GroupRole role, scoped in CommandView command) =>
        role.IsRestoring && Encoding.UTF8.GetString(command.Fence.Lock) != role.Record!.RestoreLock
        && MayWrite(command);

    /// <summary>
    /// Decides the same for a transaction across groups, whose fence only the coordinator knows. The steps of an index
    /// build write only entries, and the restore waits for them.
    /// </summary>
    public static bool DisturbsRestore(GroupRole role, DecideTransaction command, LocatedPart records) =>
        role.IsRestoring && command.Writes && command.Fence?.Lock != role.Record!.RestoreLock
        && !records.Shares.Exists(share => share.Transaction.IndexRepair is not null);

    public static CommandResult DuringRestore(EntryContext entry, Revision revision) =>
        entry.Refuse(CommandStatus.FailedPrecondition, revision, new(RefusalCode.ClusterIsRestoring));

    /// <summary>A follower's change needs the newest fence, and any other write needs an open cluster.</summary>
    private static Refusal? CheckChange(GroupRoleRecord? role, ulong fence, bool isWrite) =>
        fence != 0 ? (fence < role?.Fence ? new Refusal(RefusalCode.RoleChanged) : null)
        : isWrite && role is { Kind: not ClusterRoleKind.Primary } ? RefusalIn(role.Kind) : null;

    /// <summary>
    /// Whether the change concerns what a standby copies. Nodes, ranges and placement belong to each site. A quota with
    /// a version only records whether it is exceeded.
    /// </summary>
    private static bool IsDefinition(ChangeClusterMap change) => change.ChangeCase
        is MapCase.CreateKeyspace or MapCase.DropKeyspace or MapCase.SpreadPrefix or MapCase.CreateIndex
        || change.SetKeyspaceQuota is { Version: 0 };

    /// <summary>
    /// Whether the follower would overwrite the change, or a switchover would lose it. Each cluster records identities
    /// itself, and a standby must be able to revoke the certificates of its own site.
    /// </summary>
    private static bool ComesFromSource(ChangeUsers change, ClusterRoleRecord? role) => change.Identity is null
        && (role?.Kind == ClusterRoleKind.ReadOnly || (role is { CopiesUsers: true } && change.Revocations is null));

    private static bool NeedsOpenGroup(EntryContext entry, GroupCommand command) => command.CommandCase switch
    {
        Case.GrantLease or Case.Migrate or Case.DeleteLostKeys => true,
        // The lease of an etcd client lives on in the promoted standby, so it must not be reported as ended.
        Case.KeepLeasesAlive => command.KeepLeasesAlive.KeyspaceId != 0
            && ClusterFeature.EtcdContinuity.IsEnabledAt(entry.ClusterVersion),
        Case.RevokeLease => !command.RevokeLease.Continues,
        Case.AcquireLock or Case.ReleaseLock or Case.ProclaimValue => true,
        Case.PreparePart => command.PreparePart.Kind == PartKind.Transaction && (RefusesReads(entry)
            || command.PreparePart.Shares.Any(share => MayWrite(Transaction.Parser.ParseFrom(share.Transaction)))),
        _ => false,
    };

    /// <summary>A transaction that only reads promises current values, which another cluster may have.</summary>
    private static bool RefusesReads(EntryContext entry) => entry.Role.IsReplaced
        || (entry.Role.FollowsBackup && ClusterFeature.StaleOnlyStandbys.IsEnabledAt(entry.ClusterVersion));

    private static bool MayWrite(scoped in CommandView command) =>
        command.Kind != CommandKind.Transaction || MayWrite(Transaction.Parser.ParseFrom(command.Transaction));

    private static bool MayWrite(Transaction transaction) => transaction.Success.Concat(transaction.Failure)
        .Any(operation => operation.Put is not null || operation.Delete is not null
            || (operation.Transaction is { } nested && MayWrite(nested)));

    private static Refusal RefusalIn(ClusterRoleKind kind) =>
        new(kind == ClusterRoleKind.ReadOnly ? RefusalCode.ClusterIsReadOnly : RefusalCode.ClusterIsStandby);
}
