using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Refusals;
using KvStore.Storage.Engine;
using Case = KvStore.StateMachine.Protos.Commands.GroupCommand.CommandOneofCase;

namespace KvStore.StateMachine.Standby;

/// <summary>Decides which commands a standby or a read-only cluster refuses.</summary>
internal static class RefusedWrites
{
    /// <summary>Returns the refusal of a client's command, or null if the command may be executed.</summary>
    public static CommandResult? Check(EntryContext entry, scoped in CommandView command, Revision revision) =>
        entry.Role.IsClosed
        && (command.Kind != CommandKind.Transaction || MayWrite(Transaction.Parser.ParseFrom(command.Transaction)))
            ? Refuse(entry, revision) : null;

    /// <summary>
    /// Returns the refusal of a group command, or null if it may be applied. A transaction that was prepared before
    /// the group was closed can still commit. A snapshot waits for such transactions, so it contains the last write.
    /// </summary>
    public static CommandResult? Check(EntryContext entry, GroupCommand command) =>
        entry.Role.IsClosed && IsWrite(command) ? Refuse(entry, default) : null;

    /// <summary>Returns why no index can be created, or null. A promotion creates the indexes of its source.</summary>
    public static Refusal? CheckNewIndex(ClusterMap map) =>
        map.Role?.Kind is ClusterRoleKind.Standby or ClusterRoleKind.ReadOnly ? RefusalIn(map.Role.Kind) : null;

    /// <summary>Returns why a change of the users is refused, or null. A read-only cluster would lose it.</summary>
    public static Refusal? CheckUsers(ClusterMap? map, ChangeUsers command) => map?.Role?.Kind switch
    {
        ClusterRoleKind.Standby or ClusterRoleKind.Promoting => null,
        ClusterRoleKind.ReadOnly when command.Identity is null => RefusalIn(ClusterRoleKind.ReadOnly),
        _ => command.IsFromFollower ? new Refusal(RefusalCode.RoleChanged) : null,
    };

    /// <summary>Returns why a keyspace cannot be created or dropped, or null.</summary>
    public static Refusal? CheckKeyspaces(ClusterMap map, ChangeClusterMap command) =>
        map.Role?.Kind == ClusterRoleKind.ReadOnly && (command.CreateKeyspace is not null
            || command.ChangeCase == ChangeClusterMap.ChangeOneofCase.DropKeyspace)
            ? RefusalIn(ClusterRoleKind.ReadOnly) : null;

    private static bool IsWrite(GroupCommand command) => command.CommandCase switch
    {
        Case.GrantLease or Case.Migrate => true,
        Case.RevokeLease => !command.RevokeLease.Continues,
        Case.AcquireLock or Case.ReleaseLock or Case.ProclaimValue => true,
        Case.PreparePart => command.PreparePart.Kind == PartKind.Transaction
            && command.PreparePart.Shares.Any(share => MayWrite(Transaction.Parser.ParseFrom(share.Transaction))),
        _ => false,
    };

    private static bool MayWrite(Transaction transaction) => transaction.Success.Concat(transaction.Failure)
        .Any(operation => operation.Put is not null || operation.Delete is not null
            || (operation.Transaction is { } nested && MayWrite(nested)));

    private static CommandResult Refuse(EntryContext entry, Revision revision) =>
        entry.Refuse(CommandStatus.FailedPrecondition, revision, RefusalIn(entry.Role.Record!.Kind));

    private static Refusal RefusalIn(ClusterRoleKind kind) =>
        new(kind == ClusterRoleKind.ReadOnly ? RefusalCode.ClusterIsReadOnly : RefusalCode.ClusterIsStandby);
}
