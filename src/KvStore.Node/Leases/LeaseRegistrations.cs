using KvStore.Node.Calls;
using KvStore.Node.Reads;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Leases;

/// <summary>
/// Prepares a group for attaching keys to a lease that another group owns. This takes three steps: the lease is
/// announced in the attaching group, that group is registered with the owning group, and the lease is confirmed in the
/// attaching group. Callers that need the same lease in the same group share one attempt. A crash between the steps
/// leaves either an announcement, which expires, or a registration, which is removed when the lease ends.
/// </summary>
internal sealed class LeaseRegistrations(GroupCalls calls, Func<ClusterMap?> map, GroupExistenceCheck groups)
{
    /// <summary>
    /// The callbacks that wait for each lease registration in progress. Only the <see cref="GroupCalls"/> worker
    /// accesses them.
    /// </summary>
    private readonly SortedDictionary<(GroupId Group, LeaseId Lease), List<Action<NodeError?>>> _waiting = [];

    /// <summary>
    /// Registers the leases so that keys in the group can be attached to them, and then calls back on a worker. The
    /// callback receives an error if the group or a lease's owning group could not be reached, and otherwise null. The
    /// error guarantees that the write had no effect. A lease that has ended or never existed causes no error here,
    /// because the state machine reports that when it applies the write. Thread-safe.
    /// </summary>
    public void Admit(GroupId group, IReadOnlyList<LeaseId> leases, MonotonicTime deadline,
        Action<NodeError?> completed) => calls.Post(() =>
    {
        var left = leases.Count;
        NodeError? failure = null;
        foreach (var lease in leases)
        {
            Join(group, lease, deadline, error =>
            {
                failure ??= error;
                if (--left == 0) completed(failure);
            });
        }
    });

    private void Join(GroupId group, LeaseId lease, MonotonicTime deadline, Action<NodeError?> completed)
    {
        if (_waiting.TryGetValue((group, lease), out var others))
        {
            others.Add(completed);
            return;
        }
        _waiting.Add((group, lease), [completed]);
        if (map()?.Find(lease.Owner) is null) _ = AnnounceIfOwnerExistsAsync(group, lease, deadline);
        else Announce(group, lease, deadline);
    }

    /// <summary>
    /// Announces the lease if the group that owns it exists. That group may have been added in a cluster map that has
    /// not reached this node yet.
    /// </summary>
    private async Task AnnounceIfOwnerExistsAsync(GroupId group, LeaseId lease, MonotonicTime deadline)
    {
        try
        {
            if (await groups.ExistsAsync(lease.Owner, CancellationToken.None)) Announce(group, lease, deadline);
            else calls.Post(() => Finish(group, lease, null));
        }
        catch (NodeException e)
        {
            calls.Post(() => Finish(group, lease, e.Error));
        }
    }

    private void Announce(GroupId group, LeaseId lease, MonotonicTime deadline) =>
        Call(group, new GroupCommand
        {
            AnnounceLease = new AnnounceLease { Lease = lease.Value },
        }, deadline, (result, error) =>
        {
            if (error is not null) Finish(group, lease, error);
            else if (result.Status == CommandStatus.ResourceExhausted)
                Finish(group, lease,
                    new NodeError(NodeErrorCode.ResourceExhausted, $"lease: the lease table of group {group} is full")
                    {
                        Reason = NodeErrorReason.LeaseTableFull, RetryAfter = TimeSpan.FromSeconds(1),
                    });
            else if (result.Status != CommandStatus.Ok || result.IsConfirmed) Finish(group, lease, null);
            else Register(group, lease, result.Ticket, deadline);
        });

    private void Register(GroupId group, LeaseId lease, ulong ticket, MonotonicTime deadline) =>
        Call(lease.Owner, new GroupCommand
        {
            RegisterLeaseUser = new RegisterLeaseUser { Lease = lease.Value, Group = group.Value },
        }, deadline, (result, error) =>
        {
            if (error is not null)
            {
                Finish(group, lease, error);
            }
            else if (result.Status == CommandStatus.Ok)
            {
                ConfirmLease confirm = new() { Lease = lease.Value, Ticket = ticket, Closing = result.IsLeaseClosing };
                Call(group, new GroupCommand { ConfirmLease = confirm }, deadline, (confirmed, failure) =>
                {
                    // The announcement is gone, but only the owner knows whether the lease has ended.
                    if (failure is null && confirmed.Status != CommandStatus.Ok) Announce(group, lease, deadline);
                    else Finish(group, lease, failure);
                });
            }
            else
            {
                // The lease has ended and can never become valid again, so remove its announcement now instead of
                // waiting for the announcement to expire.
                Call(group, new GroupCommand { EndLeases = new EndLeases { Leases = { lease.Value } } }, deadline,
                    static (_, _) => { });
                Finish(group, lease, null);
            }
        });

    private void Call(GroupId group, GroupCommand command, MonotonicTime deadline,
        Action<CommandResult, NodeError?> completed) =>
        calls.Call(group, command, deadline, CallRetry.UntilAnswered, (_, result, error) => completed(result, error));

    private void Finish(GroupId group, LeaseId lease, NodeError? error)
    {
        if (!_waiting.Remove((group, lease), out var waiting)) return;
        // Report any error as a definite failure. Even if the outcome of a registration step is unknown, the write
        // itself was never proposed.
        var definite = error is null ? null : error with
        {
            OutcomeUnknown = false, LeaderNode = NodeId.None,
            Message =
                $"lease {lease}: group {group} could not be registered with its owner, group {lease.Owner}: "
                + $"{error.Message}",
        };
        foreach (var each in waiting) each(definite);
    }
}
