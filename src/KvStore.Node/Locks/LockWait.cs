using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Locks;

namespace KvStore.Node.Locks;

/// <summary>
/// A caller on this node that waits for the outcome of a claim (a request to acquire a lock). The wait is registered
/// before the claim is proposed, so that it misses no lock event. Events from before the claim's own log entry are
/// ignored. The callback runs once.
/// </summary>
public sealed class LockWait
{
    private readonly LockWaits _owner;
    private readonly Action<LockClaimResult, NodeError?> _completed;
    /// <summary>The events, in order, that arrived before the index of the claim's entry was known.</summary>
    private List<(LogIndex Index, LockEvent Event)>? _early;
    private LogIndex? _claimed;
    private bool _done;
    private readonly TaskCompletionSource _queued = new(TaskCreationOptions.RunContinuationsAsynchronously);

    internal LockWait(LockWaits owner, GroupId group, string name, ulong lease,
        Action<LockClaimResult, NodeError?> completed)
    {
        (_owner, Group, Lock, Lease, _completed) = (owner, group, name, lease, completed);
    }

    internal GroupId Group { get; }
    internal string Lock { get; }
    internal ulong Lease { get; }

    /// <summary>Completes when the claim has been put into the queue, because another claim held the lock.</summary>
    internal Task Queued => _queued.Task;

    /// <summary>Stops waiting, so that the callback is not called. The claim itself is not withdrawn.</summary>
    public void Stop()
    {
        lock (_owner.Gate)
        {
            if (_done) return;
            _done = true;
            _owner.Remove(this);
        }
    }

    /// <summary>Handles the result of applying the claim's entry.</summary>
    internal void Claimed(LogIndex index, in CommandResult result)
    {
        if (result.IsGranted)
        {
            Complete(new LockClaimResult(LockOutcome.Held, result.Token), null);
            return;
        }
        if (result.QueuePosition == 0)
        {
            Complete(new LockClaimResult(LockOutcome.NotHeld), null);
            return;
        }
        List<(LogIndex, LockEvent)>? seen;
        lock (_owner.Gate)
        {
            _claimed = index;
            (seen, _early) = (_early, null);
        }
        _queued.TrySetResult();
        foreach (var (at, what) in seen ?? []) Happened(at, what);
    }

    internal void Happened(LogIndex index, in LockEvent what)
    {
        lock (_owner.Gate)
        {
            if (_claimed is null)
            {
                (_early ??= []).Add((index, what));
                return;
            }
        }
        if (index < _claimed) return;
        if (what.Kind == LockEventKind.Granted) Complete(new LockClaimResult(LockOutcome.Held, what.Token), null);
        else Complete(new LockClaimResult(LockOutcome.NotHeld), null);
    }

    internal void Complete(LockClaimResult answer, NodeError? error)
    {
        lock (_owner.Gate)
        {
            if (_done) return;
            _done = true;
            _owner.Remove(this);
        }
        _completed(answer, error);
    }
}
