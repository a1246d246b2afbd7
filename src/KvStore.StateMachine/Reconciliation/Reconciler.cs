using Google.Protobuf;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Locks;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Protos.State;

namespace KvStore.StateMachine.Reconciliation;

/// <summary>
/// Applies the steps that make fences and leases consistent between groups after one of them has lost committed entries
/// (docs/internals/membership.md). Progress is replicated state, and every step may be applied more than once.
/// </summary>
internal sealed class Reconciler(LeaseTable leases, LeaseCommands leaseCommands, LockTable locks, FenceTable fences,
    RangeCommandsApplier writes, StateHasher hash)
{
    /// <summary>
    /// How far a recovery advances the counter that numbers the announcements of other groups' leases. The gap exceeds
    /// what the lost entries can have issued. It must never change, because all replicas must agree.
    /// </summary>
    private const ulong TicketGap = 1UL << 32;

    private static readonly CommandResult Done = new(CommandStatus.Ok, default);

    private readonly SortedSet<GroupId> _awaited = [];
    /// <summary>The leases of other groups that have yet to be verified, by owner. No set is empty.</summary>
    private readonly SortedDictionary<GroupId, SortedSet<ulong>> _unverified = [];
    private ulong _recoveryId;
    private ulong _round;
    private uint _recoveries;
    private PendingReconciliation _agenda = PendingReconciliation.Empty;

    /// <summary>The pending work for the leader. Safe to read from any thread.</summary>
    public PendingReconciliation Agenda => Volatile.Read(ref _agenda);

    public CommandResult Apply(Reconcile command, LogIndex index)
    {
        switch (command.StepCase)
        {
            case Reconcile.StepOneofCase.RegisterLeases:
                return Register(command.RegisterLeases);
            case Reconcile.StepOneofCase.Begin:
                Begin(command.Begin, index);
                break;
            case Reconcile.StepOneofCase.Recheck:
                _recoveries = Math.Max(_recoveries, command.Recheck.Recoveries);
                Recheck(index);
                break;
            case Reconcile.StepOneofCase.ConfirmRecheck:
                if (command.ConfirmRecheck.RecoveryId == _recoveryId
                    && _awaited.Remove(new GroupId(command.ConfirmRecheck.Group)) && _awaited.Count == 0)
                    locks.ResumeGrants(index);
                break;
            case Reconcile.StepOneofCase.SettleLeases:
                Settle(command.SettleLeases);
                break;
            case Reconcile.StepOneofCase.ResumeRequests:
                if (command.ResumeRequests.RecoveryId == _recoveryId) writes.IsBlocked = false;
                break;
            default:
                throw new InvariantViolationException(
                    "a log entry contains a reconciliation step that this release does not support: upgrade the node");
        }
        hash.Change(StateChangeKind.Reconciled, (ulong)command.StepCase, (ulong)_awaited.Count,
            (ulong)_unverified.Count);
        Publish();
        return Done;
    }

    /// <summary>
    /// Returns null if the group has never been reconciled, so that the encoding of its state is unchanged.
    /// </summary>
    public ReconciliationState? Capture() => _round == 0 ? null : new ReconciliationState
    {
        RecoveryId = _recoveryId, Round = _round, Recoveries = _recoveries, BlocksRequests = writes.IsBlocked,
        VoidFencingToken = locks.VoidToken, AwaitedGroups = { _awaited.Select(group => group.Value) },
        UnverifiedLeases = { _unverified.Values.SelectMany(ids => ids) },
    };

    public void Restore(ReconciliationState? state)
    {
        if (state is null) return;
        (_recoveryId, _round, _recoveries) = (state.RecoveryId, state.Round, state.Recoveries);
        (writes.IsBlocked, locks.VoidToken) = (state.BlocksRequests, state.VoidFencingToken);
        AwaitGroups(state.AwaitedGroups);
        foreach (var lease in state.UnverifiedLeases) MarkUnverified(new LeaseId(lease));
        Publish();
    }

    /// <summary>
    /// Invalidates all existing fencing tokens, because lost entries may have granted any lock to a new holder. A
    /// current holder may still be running, so it keeps its lock until its lease expires. It learns of the loss when
    /// its next renewal is refused.
    /// </summary>
    private void Begin(BeginReconciliation command, LogIndex index)
    {
        _recoveryId = command.RecoveryId;
        locks.VoidToken = locks.LastToken;
        foreach (var lease in leases.All.Where(lease => locks.HasClaim(lease.Id.Value))) lease.IsRenewable = false;
        AwaitGroups(command.OtherGroups);
        leases.SkipTickets(TicketGap);
        Recheck(index);
        writes.IsBlocked = _unverified.Count > 0;
    }

    private void AwaitGroups(IEnumerable<ulong> groups)
    {
        _awaited.UnionWith(groups.Select(group => new GroupId(group)));
        if (_awaited.Count > 0) locks.SuspendGrants();
    }

    /// <summary>
    /// Begins a new round of checking other groups' leases with their owners. The round includes leases that are
    /// announced but not confirmed yet, because their confirmation may be in flight.
    /// </summary>
    private void Recheck(LogIndex index)
    {
        _round = index.Value;
        fences.ForgetAdmissions(index);
        _unverified.Clear();
        foreach (var lease in leases.All.Where(lease => !lease.IsOwn && lease.Phase != LeasePhase.Ending))
            MarkUnverified(lease.Id);
    }

    private void MarkUnverified(LeaseId lease)
    {
        if (!_unverified.TryGetValue(lease.Owner, out var ids)) _unverified.Add(lease.Owner, ids = []);
        ids.Add(lease.Value);
    }

    private CommandResult Register(RegisterLeases command)
    {
        foreach (var id in command.Closing)
            if (leases.Find(new LeaseId(id)) is { IsOwn: true, Keyspace.Value: 0 } lease) leases.Close(lease);
        var unusable = new UnusableLeases();
        foreach (var lease in command.Leases)
        {
            var register = new GroupCommand { RegisterLeaseUser = new() { Lease = lease, Group = command.Group } };
            var result = leaseCommands.Apply(register)!.Value;
            if (result.Status == CommandStatus.LeaseNotFound) unusable.Ended.Add(lease);
            else if (result.IsLeaseClosing) unusable.Closing.Add(lease);
        }
        return Done with { Response = unusable.ToByteArray() };
    }

    private void Settle(SettleLeases command)
    {
        // Ignore an answer that was requested before the current verification began, because the lease's owner may
        // since have lost its record that this group uses the lease.
        if (command.Round != _round) return;
        leaseCommands.Apply(new GroupCommand { CloseLeases = new() { Leases = { command.Closing } } });
        leaseCommands.Apply(new GroupCommand { EndLeases = new() { Leases = { command.Ended } } });
        foreach (var lease in command.Leases)
        {
            var owner = new LeaseId(lease).Owner;
            if (_unverified.TryGetValue(owner, out var ids) && ids.Remove(lease) && ids.Count == 0)
                _unverified.Remove(owner);
        }
    }

    private void Publish()
    {
        // Publish the lease work first. When the leader sees that all leases are verified, it must also see the keys
        // that remain to be deleted.
        leases.EndEntry();
        Volatile.Write(ref _agenda, new PendingReconciliation
        {
            RecoveryId = _recoveryId, Round = _round, Recoveries = _recoveries, BlocksRequests = writes.IsBlocked,
            AwaitedGroups = [.. _awaited],
            Unverified = [.. _unverified.Select(pair => NextBatch(pair.Key, pair.Value))],
        });
    }

    private UnverifiedLeases NextBatch(GroupId owner, SortedSet<ulong> ids)
    {
        var batch = ids.Take(LeaseLimits.LeasesPerCommandMax).ToArray();
        return new UnverifiedLeases(owner, batch, Array.FindAll(batch, id => leases.IsClosing(new LeaseId(id))));
    }
}
