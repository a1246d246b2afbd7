using KvStore.Node.Calls;
using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Locks;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Locks;

/// <summary>
/// Removes the previous fencing token of one of this group's locks from every group that may still accept it. The
/// lock's next token can be issued only after that.
/// </summary>
internal sealed class FenceRemovals(GroupReplica replica, GroupCalls calls)
    : CrossGroupTasks<PendingRemoval, PendingRemoval>(replica, calls)
{
    protected override PendingRemoval KeyOf(PendingRemoval task) => task;
    protected override GroupId GroupOf(PendingRemoval task) => task.Group;
    protected override GroupCommand CommandFor(PendingRemoval task) =>
        new() { RemoveFence = new RemoveFence { Lock = task.Lock, Token = task.Token } };
    protected override bool IsDone(in CommandResult answer) => answer.Status == CommandStatus.Ok;
    protected override GroupCommand Confirmation(PendingRemoval task, in CommandResult answer) =>
        new()
        {
            ConfirmFenceRemoval = new ConfirmFenceRemoval
            {
                Lock = task.Lock, Token = task.Token, GroupId = task.Group.Value,
            },
        };
}
