using KvStore.Raft;
using KvStore.StateMachine.CrossRange;

namespace KvStore.Node.Transactions;

/// <summary>
/// Issues unique ids for transaction attempts, from the leader's term and a counter. The counter is also kept at or
/// above the wall clock in microseconds, because the term alone is not always enough: a quorum-loss recovery can reuse
/// a term of the lost nodes, and the ids of reservations and snapshots have no term. Only the <c>GroupCalls</c> worker
/// uses it.
/// </summary>
internal sealed class AttemptIds(NodeId node, Func<DateTimeOffset> wallClock)
{
    /// <summary>The placeholder coordinator of reservations and snapshots, which need no commit decision.</summary>
    public static readonly GroupId NoCoordinator = new(uint.MaxValue);

    private ulong _counter;

    public ulong UnixSecond => (ulong)wallClock().ToUnixTimeSeconds();

    /// <param name="coordinator">The group that this node leads.</param>
    /// <param name="term">The term in which it leads the group.</param>
    /// <param name="floor">The group's abort floor: transaction attempts with ids up to this one can no longer
    /// commit.</param>
    public AttemptId Next(GroupId coordinator, Term term, AttemptId floor)
    {
        if (floor.Term == term.Value) _counter = Math.Max(_counter, floor.Counter);
        return new AttemptId(coordinator, term.Value, NextCounter());
    }

    public AttemptId NextWithoutCoordinator() => new(NoCoordinator, node.Value, NextCounter());

    private ulong NextCounter() =>
        _counter = Math.Max(_counter + 1, (ulong)(wallClock() - DateTimeOffset.UnixEpoch).Ticks / 10);
}
