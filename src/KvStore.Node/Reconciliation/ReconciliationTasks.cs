using KvStore.Node.Calls;
using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Reconciliation;

namespace KvStore.Node.Reconciliation;

/// <summary>
/// Drives a group's reconciliation after a recovery, on the loop of its leader. The work comes from the applied state,
/// so a new leader continues where the previous one stopped.
/// </summary>
internal sealed class ReconciliationTasks(GroupReplica replica, GroupCalls calls, Func<ClusterMap?> map)
{
    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(2);

    /// <summary>
    /// How long a recovered group keeps blocking requests while reconciliation makes no progress. If the group that
    /// owns a lease does not respond for this long, it is assumed to have no quorum. The recovered group then serves
    /// requests again, and the keys attached to that lease remain readable, as they do in any other group.
    /// </summary>
    private static readonly TimeSpan OwnerTimeout = TimeSpan.FromSeconds(15);

    /// <summary>The number of unanswered calls. They complete on the <see cref="GroupCalls"/> worker.</summary>
    private int _callsInFlight;
    private PendingReconciliation? _seen;
    private MonotonicTime _progressAt;

    public void Run(RaftNode raft, MonotonicTime now)
    {
        if (raft.Role != RaftRole.Leader || replica.Machine is not { } machine)
        {
            _seen = null;
            return;
        }
        var agenda = machine.Reconciliation;
        if (!ReferenceEquals(agenda, _seen)) (_seen, _progressAt) = (agenda, now);
        if (Volatile.Read(ref _callsInFlight) > 0) return;
        var deadline = now + CallTimeout;
        for (var i = 0; i < agenda.AwaitedGroups.Count; i++) Notify(agenda.AwaitedGroups[i], agenda, deadline);
        for (var i = 0; i < agenda.Unverified.Count; i++) Verify(agenda.Unverified[i], agenda, deadline);
        if (agenda.BlocksRequests && !machine.Leases.Agenda.IsCollecting
            && (agenda.Unverified.Count == 0 || now - _progressAt >= OwnerTimeout))
            Call(replica.Group, new() { ResumeRequests = new() { RecoveryId = agenda.RecoveryId } }, deadline);
        // Start a reconciliation if the map lists more recoveries than this group has reconciled. This covers
        // recoveries that took place before the cluster version allowed reconciliation.
        if (map() is { Recoveries.Count: var recoveries } && recoveries > agenda.Recoveries)
            Call(replica.Group, new() { Recheck = new() { Recoveries = (uint)recoveries } }, deadline);
    }

    private void Notify(GroupId group, PendingReconciliation agenda, MonotonicTime deadline) =>
        Call(group, new() { Recheck = new() }, deadline, _ => Call(replica.Group,
            new() { ConfirmRecheck = new() { RecoveryId = agenda.RecoveryId, Group = group.Value } }, deadline));

    private void Verify(UnverifiedLeases batch, PendingReconciliation agenda, MonotonicTime deadline)
    {
        var register = new RegisterLeases
        {
            Group = replica.Group.Value, Leases = { batch.Leases }, Closing = { batch.Closing },
        };
        Call(batch.Owner, new() { RegisterLeases = register }, deadline, answer =>
        {
            var unusable = UnusableLeases.Parser.ParseFrom(answer.Response ?? []);
            var settle = new SettleLeases
            {
                Round = agenda.Round, Leases = { batch.Leases },
                Ended = { unusable.Ended }, Closing = { unusable.Closing },
            };
            Call(replica.Group, new() { SettleLeases = settle }, deadline);
        });
    }

    /// <summary>
    /// Sends one step to a group. A step that fails remains pending in the applied state and is repeated.
    /// </summary>
    private void Call(GroupId group, Reconcile step, MonotonicTime deadline, Action<CommandResult>? then = null)
    {
        Interlocked.Increment(ref _callsInFlight);
        calls.Call(group, new GroupCommand { Reconcile = step }, deadline, CallRetry.UntilAnswered,
            (_, result, error) =>
            {
                if (error is null) then?.Invoke(result);
                Interlocked.Decrement(ref _callsInFlight);
            });
    }
}
