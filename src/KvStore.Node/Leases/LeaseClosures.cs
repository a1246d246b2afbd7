using KvStore.Node.Calls;
using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Leases;

/// <summary>
/// Tells other groups to refuse puts with this group's closing leases. A lease ends when all its users have confirmed.
/// </summary>
internal sealed class LeaseClosures(GroupReplica replica, GroupCalls calls)
    : CrossGroupTasks<LeaseNotice, GroupId>(replica, calls)
{
    protected override GroupId KeyOf(LeaseNotice task) => task.User;
    protected override GroupId GroupOf(LeaseNotice task) => task.User;
    protected override GroupCommand CommandFor(LeaseNotice task) =>
        new() { CloseLeases = new CloseLeases { Leases = { task.Leases.Select(lease => lease.Value) } } };
    /// <summary>Whether any lease was closed. The others stay pending, and are part of the next call.</summary>
    protected override bool IsDone(in CommandResult answer) => answer is { Status: CommandStatus.Ok, HasChanged: true };
    protected override GroupCommand Confirmation(LeaseNotice task, in CommandResult answer) => new()
    {
        ConfirmClosedLeases = new ConfirmClosedLeases
        {
            Leases = { CloseLeases.Parser.ParseFrom(answer.Response).Leases }, Group = task.User.Value,
        },
    };
}
