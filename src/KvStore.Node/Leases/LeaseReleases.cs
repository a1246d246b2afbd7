using KvStore.Node.Calls;
using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Leases;

/// <summary>
/// Tells other groups to delete the keys attached to this group's ended leases. The leases are then removed.
/// </summary>
internal sealed class LeaseReleases(GroupReplica replica, GroupCalls calls)
    : CrossGroupTasks<LeaseNotice, GroupId>(replica, calls)
{
    protected override GroupId KeyOf(LeaseNotice task) => task.User;
    protected override GroupId GroupOf(LeaseNotice task) => task.User;
    protected override GroupCommand CommandFor(LeaseNotice task) =>
        new() { EndLeases = new EndLeases { Leases = { Ids(task) } } };
    /// <summary>Whether the other group has deleted the last key. The call is repeated until it has.</summary>
    protected override bool IsDone(in CommandResult answer) =>
        answer is { Status: CommandStatus.Ok, AreAllGone: true };
    protected override GroupCommand Confirmation(LeaseNotice task, in CommandResult answer) =>
        new() { ReleaseLeases = new ReleaseLeases { Leases = { Ids(task) }, Group = task.User.Value } };

    private static IEnumerable<ulong> Ids(LeaseNotice task) => task.Leases.Select(lease => lease.Value);
}
