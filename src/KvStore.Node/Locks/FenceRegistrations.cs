using KvStore.Node.Calls;
using KvStore.Node.Replicas;
using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.StateMachine;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Locks;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Locks;

/// <summary>
/// Enables a group to check a fencing token of a lock that another group owns, before a write with that token is
/// proposed. The owning group registers the writing group, which then admits the token (<see cref="FenceTable"/>
/// explains why this is safe). A token that the owner rejects is permanently removed in the writing group, so that the
/// write fails with Fenced when it is applied.
/// </summary>
internal sealed class FenceRegistrations(Func<NodeView> view, GroupCalls calls, ITimeSource time)
{
    /// <summary>The maximum number of writes that wait for registrations. Further writes are rejected.</summary>
    private const int WaitingMax = 10_000;
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    private readonly Lock _lock = new();
    /// <summary>The registrations in progress, each with the callbacks that wait for it.</summary>
    private readonly Dictionary<(GroupId, WriteFence), List<Action<NodeError?>>> _underWay = [];
    private int _waiting;

    /// <summary>Returns the first fence that the group cannot check yet, or null if it can check all of them.</summary>
    public WriteFence? FindUnknown(GroupReplica replica, IReadOnlyList<WriteFence> fences)
    {
        if (replica.Machine is not { } machine || view().Map is not { } map) return null;
        foreach (var fence in fences)
            if (HomeOf(map, fence.Lock) != replica.Group && !machine.Fences.Known.CanDecide(fence.Lock, fence.Token))
                return fence;
        return null;
    }

    /// <summary>
    /// Registers the fence, and calls back once on a worker of the node. The callback receives null if the group can
    /// now check the token. Otherwise it receives the reason why the write was not proposed.
    /// </summary>
    public void Register(GroupReplica replica, WriteFence fence, Action<NodeError?> completed)
    {
        switch (Join((replica.Group, fence), completed))
        {
            case JoinResult.First:
                Begin(replica, fence, time.Now + Timeout);
                break;
            case JoinResult.None:
                completed(
                    new NodeError(NodeErrorCode.ResourceExhausted,
                        $"{WaitingMax} writes are already waiting for their fences to be registered; try again later")
                    {
                        RetryAfter = TimeSpan.FromMilliseconds(100),
                    });
                break;
        }
    }

    private enum JoinResult { First, Later, None }

    private JoinResult Join((GroupId, WriteFence) registration, Action<NodeError?> completed)
    {
        lock (_lock)
        {
            if (_waiting >= WaitingMax) return JoinResult.None;
            _waiting++;
            if (_underWay.TryGetValue(registration, out var others))
            {
                others.Add(completed);
                return JoinResult.Later;
            }
            _underWay.Add(registration, [completed]);
            return JoinResult.First;
        }
    }

    private void Begin(GroupReplica replica, WriteFence fence, MonotonicTime deadline)
    {
        // Read the index before calling the lock's owner, so that any removal of the registered token has a later
        // index.
        var began = replica.Applied;
        if (view().Map is not { } map)
        {
            Finish(replica, fence, Unavailable(fence, "this node has no cluster map yet"));
            return;
        }
        var command = new GroupCommand
        {
            RegisterFence = new RegisterFence { Lock = fence.Lock, Token = fence.Token, GroupId = replica.Group.Value },
        };
        calls.Call(HomeOf(map, fence.Lock), command, deadline, CallRetry.UntilAnswered, (_, result, error) =>
        {
            if (error is not null) Finish(replica, fence, Unavailable(fence, error.Message));
            else Registered(replica, fence, began, deadline, result.Status);
        });
    }

    private void Registered(GroupReplica replica, WriteFence fence, LogIndex began, MonotonicTime deadline,
        CommandStatus answer)
    {
        switch (answer)
        {
            case CommandStatus.Ok:
                var admit = new GroupCommand
                {
                    AdmitFence = new AdmitFence { Lock = fence.Lock, Token = fence.Token, Began = began.Value },
                };
                Tell(replica, fence, admit, deadline, status =>
                {
                    if (status == CommandStatus.FenceUnregistered) Begin(replica, fence, deadline);
                    else Finish(replica, fence, null);
                });
                break;
            case CommandStatus.Fenced:
                // The token no longer holds the lock and can never become valid again. Record that in the writing
                // group, so that the write fails when it is applied.
                var remove = new GroupCommand
                {
                    RemoveFence = new RemoveFence { Lock = fence.Lock, Token = fence.Token },
                };
                Tell(replica, fence, remove, deadline, _ => Finish(replica, fence, null));
                break;
            case CommandStatus.LockNotFound:
                Finish(replica, fence,
                    new NodeError(NodeErrorCode.LockNotFound,
                        $"fence: token {fence.Token} was never issued for lock '{fence.Lock}'; nothing changed"));
                break;
            default:
                Finish(replica, fence, Unavailable(fence, $"the group that owns the lock answered {answer}"));
                break;
        }
    }

    private void Tell(GroupReplica replica, WriteFence fence, GroupCommand command, MonotonicTime deadline,
        Action<CommandStatus> then) =>
        calls.Call(replica.Group, command, deadline, CallRetry.UntilAnswered, (_, result, error) =>
        {
            if (error is not null) Finish(replica, fence, Unavailable(fence, error.Message));
            else then(result.Status);
        });

    private void Finish(GroupReplica replica, WriteFence fence, NodeError? error)
    {
        List<Action<NodeError?>> waiting;
        lock (_lock)
        {
            _underWay.Remove((replica.Group, fence), out waiting!);
            _waiting -= waiting.Count;
        }
        foreach (var completed in waiting) completed(error);
    }

    private static GroupId HomeOf(ClusterMap map, string name) =>
        map.Resolve(KeyspaceId.System, LockKeys.KeyOf(name))?.Group ?? GroupId.Meta;

    private static NodeError Unavailable(WriteFence fence, string why) =>
        new(NodeErrorCode.Unavailable,
            $"the write was not proposed, because its fence (lock '{fence.Lock}', token {fence.Token}) could not be "
            + $"registered: {why}")
        {
            RetryAfter = TimeSpan.FromMilliseconds(50),
        };
}
