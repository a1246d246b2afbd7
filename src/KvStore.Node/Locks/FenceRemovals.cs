using KvStore.Node.Calls;
using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Locks;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Locks;

/// <summary>
/// Groups that may still accept the last token of a lock that is at home here apply its removal; then the next token
/// can be given out.
/// </summary>
internal sealed class FenceRemovals(GroupReplica replica, GroupCalls calls)
    : CrossGroupTasks<PendingRemoval, PendingRemoval>(replica, calls)
{
    protected override PendingRemoval KeyOf(PendingRemoval errand) => errand;
    protected override GroupId GroupOf(PendingRemoval errand) => errand.Group;
    protected override GroupCommand Order(PendingRemoval errand) =>
        new() { RemoveFence = new RemoveFence { Lock = errand.Lock, Token = errand.Token } };
    protected override bool IsDone(in CommandResult answer) => answer.Status == CommandStatus.Ok;
    protected override GroupCommand Confirmation(PendingRemoval errand) =>
        new()
        {
            ConfirmFenceRemoval = new ConfirmFenceRemoval
            {
                Lock = errand.Lock, Token = errand.Token, GroupId = errand.Group.Value,
            },
        };
}
