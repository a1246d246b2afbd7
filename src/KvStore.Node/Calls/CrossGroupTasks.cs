using KvStore.Node.Consensus;
using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Calls;

/// <summary>
/// Drives tasks that other groups must complete before this group can proceed. The leader calls the other group until
/// it confirms, and then records the confirmation in its own log. Every step is idempotent, and a new leader starts
/// again from the applied state.
/// </summary>
/// <typeparam name="TTask">A pending task, as recorded in the applied state.</typeparam>
/// <typeparam name="TKey">At most one task per key is in progress at a time.</typeparam>
internal abstract class CrossGroupTasks<TTask, TKey>(GroupReplica replica, GroupCalls calls) where TKey : notnull
{
    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(5);
    /// <summary>How long to wait for a proposed confirmation to be applied before the task is started again.</summary>
    private static readonly TimeSpan TimeLimit = TimeSpan.FromSeconds(2);
    private const int UnderWayMax = 1000;

    private readonly Dictionary<TKey, Attempt> _attempts = [];
    private IReadOnlyList<TTask> _known = [];

    private sealed class Attempt
    {
        /// <summary>
        /// The earliest time of the next attempt, in nanoseconds. Callbacks on other workers also write it.
        /// </summary>
        public long NotBefore;
    }

    protected abstract TKey KeyOf(TTask task);
    protected abstract GroupId GroupOf(TTask task);
    protected abstract GroupCommand CommandFor(TTask task);
    protected abstract bool IsDone(in CommandResult answer);
    /// <summary>The command that records the task's completion in this group's own log.</summary>
    protected abstract GroupCommand Confirmation(TTask task, in CommandResult answer);

    /// <summary>Starts the tasks that are due. Call it on the leader's loop.</summary>
    /// <param name="pending">The pending tasks. The list is a new instance whenever its content changes.</param>
    /// <param name="now">The time of the loop iteration.</param>
    public void Run(IReadOnlyList<TTask> pending, MonotonicTime now)
    {
        if (!ReferenceEquals(pending, _known)) ForgetDone(pending);
        for (var i = 0; i < pending.Count && i < UnderWayMax; i++) Run(pending[i], now);
    }

    private void ForgetDone(IReadOnlyList<TTask> pending)
    {
        if (_attempts.Count > 0)
        {
            var left = pending.Select(KeyOf).ToHashSet();
            foreach (var task in _known)
                if (!left.Contains(KeyOf(task))) _attempts.Remove(KeyOf(task));
        }
        _known = pending;
    }

    private void Run(TTask task, MonotonicTime now)
    {
        if (!_attempts.TryGetValue(KeyOf(task), out var attempt))
            _attempts.Add(KeyOf(task), attempt = new Attempt());
        if (now.Nanoseconds < Volatile.Read(ref attempt.NotBefore)) return;
        Volatile.Write(ref attempt.NotBefore, (now + CallTimeout + TimeLimit).Nanoseconds);
        calls.Call(GroupOf(task), CommandFor(task), now + CallTimeout, CallRetry.UntilAnswered, (_, answer, error) =>
        {
            if (error is null && IsDone(answer)) Confirm(Confirmation(task, answer), attempt, now);
            else Volatile.Write(ref attempt.NotBefore, 0);
        });
    }

    private void Confirm(GroupCommand confirmation, Attempt attempt, MonotonicTime began)
    {
        var proposal =
            new GroupProposal(confirmation, began + CallTimeout + TimeLimit,
                (_, _, _) => Volatile.Write(ref attempt.NotBefore, 0));
        replica.Loop.Post(LoopInput.Propose(replica, proposal));
    }
}
