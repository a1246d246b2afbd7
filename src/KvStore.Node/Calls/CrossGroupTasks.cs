using KvStore.Node.Consensus;
using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Calls;

/// <summary>
/// What other groups have to do before this one may go on. Its leader tells each of them until that has confirmed, and
/// then says so in its own log. All of it may happen twice, and a new leader begins anew from the applied state.
/// </summary>
/// <typeparam name="TErrand">What is to be done, as the applied state has it.</typeparam>
/// <typeparam name="TKey">Of errands with the same key one is under way at a time.</typeparam>
internal abstract class CrossGroupTasks<TErrand, TKey>(GroupReplica replica, GroupCalls calls) where TKey : notnull
{
    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(5);
    /// <summary>
    /// How long a confirmation that has not shown its effect is waited for before everything is done again.
    /// </summary>
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(2);
    private const int UnderWayMax = 1000;

    private readonly Dictionary<TKey, Attempt> _attempts = [];
    private IReadOnlyList<TErrand> _known = [];

    private sealed class Attempt
    {
        /// <summary>When it is begun again, in nanoseconds; written by callbacks on other workers, too.</summary>
        public long NotBefore;
    }

    protected abstract TKey KeyOf(TErrand errand);
    protected abstract GroupId GroupOf(TErrand errand);
    protected abstract GroupCommand Order(TErrand errand);
    protected abstract bool IsDone(in CommandResult answer);
    /// <summary>For this group's own log.</summary>
    protected abstract GroupCommand Confirmation(TErrand errand);

    /// <summary>On the loop of the leader.</summary>
    /// <param name="pending">Another list when it has changed.</param>
    /// <param name="now">The time of the turn.</param>
    public void Run(IReadOnlyList<TErrand> pending, MonotonicTime now)
    {
        if (!ReferenceEquals(pending, _known)) ForgetDone(pending);
        for (var i = 0; i < pending.Count && i < UnderWayMax; i++) Run(pending[i], now);
    }

    private void ForgetDone(IReadOnlyList<TErrand> pending)
    {
        if (_attempts.Count > 0)
        {
            var left = pending.Select(KeyOf).ToHashSet();
            foreach (var errand in _known)
                if (!left.Contains(KeyOf(errand))) _attempts.Remove(KeyOf(errand));
        }
        _known = pending;
    }

    private void Run(TErrand errand, MonotonicTime now)
    {
        if (!_attempts.TryGetValue(KeyOf(errand), out var attempt))
            _attempts.Add(KeyOf(errand), attempt = new Attempt());
        if (now.Nanoseconds < Volatile.Read(ref attempt.NotBefore)) return;
        Volatile.Write(ref attempt.NotBefore, (now + CallTimeout + Patience).Nanoseconds);
        calls.Call(GroupOf(errand), Order(errand), now + CallTimeout, CallRetry.UntilAnswered, (_, answer, error) =>
        {
            if (error is null && IsDone(answer)) Confirm(errand, attempt, now);
            else Volatile.Write(ref attempt.NotBefore, 0);
        });
    }

    private void Confirm(TErrand errand, Attempt attempt, MonotonicTime began)
    {
        var proposal =
            new GroupProposal(Confirmation(errand), began + CallTimeout + Patience,
                (_, _, _) => Volatile.Write(ref attempt.NotBefore, 0));
        replica.Loop.Post(LoopInput.Propose(replica, proposal));
    }
}
