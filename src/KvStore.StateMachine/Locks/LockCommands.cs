using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Sessions;

namespace KvStore.StateMachine.Locks;

/// <summary>Applies the group commands about locks and fences.</summary>
internal sealed class LockCommands(RangeTable ranges, SessionTable sessions, LeaseTable leases, LockTable locks,
    FenceTable fences)
{
    private LogIndex _index;
    private ulong _groupTime;

    public void BeginEntry(LogIndex entry, ulong time) => (_index, _groupTime) = (entry, time);

    public void StartAbove(ulong token) => locks.StartAbove(token);

    /// <summary>Applies a lock or fence command. Returns null for any other command.</summary>
    public CommandResult? Apply(GroupCommand command) => command.CommandCase switch
    {
        GroupCommand.CommandOneofCase.AcquireLock => Apply(command.AcquireLock),
        GroupCommand.CommandOneofCase.ReleaseLock => Apply(command.ReleaseLock),
        GroupCommand.CommandOneofCase.WithdrawClaim => Apply(command.WithdrawClaim),
        GroupCommand.CommandOneofCase.ProclaimValue => Apply(command.ProclaimValue),
        GroupCommand.CommandOneofCase.RegisterFence => Apply(command.RegisterFence),
        GroupCommand.CommandOneofCase.ConfirmFenceRemoval => Apply(command.ConfirmFenceRemoval),
        GroupCommand.CommandOneofCase.AdmitFence => Apply(command.AdmitFence),
        GroupCommand.CommandOneofCase.RemoveFence => Apply(command.RemoveFence),
        _ => null,
    };

    private CommandResult Apply(ReleaseLock command) =>
        RefuseUnlessHome(command.Lock) ?? locks.Release(command.Lock, command.Token, _index);
    private CommandResult Apply(WithdrawClaim command) =>
        RefuseUnlessHome(command.Lock) ?? locks.Withdraw(command.Lock, command.Lease, _index);
    private CommandResult Apply(ProclaimValue command) =>
        RefuseUnlessHome(command.Lock)
            ?? locks.Proclaim(command.Lock, command.Token, command.Number, command.Value.Memory);
    private CommandResult Apply(RegisterFence command) =>
        RefuseUnlessHome(command.Lock) ?? locks.Register(command.Lock, command.Token, new GroupId(command.GroupId));
    private CommandResult Apply(ConfirmFenceRemoval command) =>
        RefuseUnlessHome(command.Lock)
            ?? locks.ConfirmRemoval(command.Lock, command.Token, new GroupId(command.GroupId), _index);

    private CommandResult Apply(AdmitFence command) =>
        new(fences.Admit(command.Lock, command.Token, new LogIndex(command.Began)), default);

    private CommandResult Apply(RemoveFence command)
    {
        if (LockLimits.ValidateName(command.Lock) is not null)
            return new CommandResult(CommandStatus.InvalidArgument, default);
        fences.Remove(command.Lock, command.Token, _index);
        return new CommandResult(CommandStatus.Ok, default) { HasChanged = true };
    }

    private HostedRange? HomeRange(string name) => ranges.Find(KeyspaceId.System, LockKeys.KeyOf(name));

    private CommandResult? RefuseUnlessHome(string name) =>
        HomeRange(name) is null ? new CommandResult(CommandStatus.EpochNotMatch, default) : null;

    /// <summary>
    /// Acquires a lock. If the command has a client session, it is applied at most once per sequence number.
    /// </summary>
    private CommandResult Apply(AcquireLock command)
    {
        if (HomeRange(command.Lock) is not { } range) return new CommandResult(CommandStatus.EpochNotMatch, default);
        if (command.Sequence == 0) return Acquire(command);
        if (sessions.Use(new SessionId(new GroupId(command.SessionGroup), command.SessionIndex),
            _groupTime) is not { } session)
            return new CommandResult(CommandStatus.SessionExpired, default);
        sessions.Acknowledge(session, command.LowestAwaited);
        switch (session.Find(command.Sequence, out var answer))
        {
            case SequenceState.Answered: return Repeat(command, answer.Result);
            case SequenceState.Acknowledged: return new CommandResult(CommandStatus.SessionExpired, default);
            case SequenceState.TooFarAhead: return new CommandResult(CommandStatus.InvalidArgument, default);
            default:
                var result = Acquire(command);
                // These errors are temporary, so the result is not stored and the client can retry the sequence number.
                if (result.Status is CommandStatus.ResourceExhausted or CommandStatus.Reconciling
                    or CommandStatus.LeaseClosing)
                    return result;
                sessions.Keep(session, new StoredCommandResult(command.Sequence, range.Descriptor.Id, result));
                return result;
        }
    }

    /// <summary>
    /// Returns the result for a retried acquire. This is normally the stored result of the first attempt. If that
    /// attempt was queued behind another holder, the current status is returned instead.
    /// </summary>
    private CommandResult Repeat(AcquireLock command, in CommandResult first) =>
        first is { Status: CommandStatus.Ok, QueuePosition: > 0 }
            ? locks.ResultFor(command.Lock, command.Lease) ?? new CommandResult(CommandStatus.Ok, default) : first;

    private CommandResult Acquire(AcquireLock command)
    {
        if (leases.IsClosing(new LeaseId(command.Lease))) return new CommandResult(CommandStatus.LeaseClosing, default);
        if (leases.Find(new LeaseId(command.Lease)) is not { IsOwn: true, IsRenewable: true } lease
            || !leases.IsLive(lease.Id))
            return new CommandResult(CommandStatus.LeaseNotFound, default);
        if (locks.AreGrantsSuspended) return new CommandResult(CommandStatus.Reconciling, default);
        return locks.Acquire(command.Lock, command.Lease, command.Value.Memory, command.Waiting, _index);
    }
}
