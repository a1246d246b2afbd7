using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Consensus;

/// <summary>
/// Spreads leaders evenly over the nodes, which report how many groups they lead in heartbeat responses. Leadership is
/// transferred to a voter whose node leads at least two groups fewer than this node; a smaller difference would make
/// transfers oscillate. Leadership never moves to a less preferred region. It is also not balanced among nodes on one
/// machine, because they share its CPUs (docs/internals/decisions/first-leaders.md).
/// </summary>
internal sealed class LeaderBalance(GroupReplica replica, DriverServices services, FollowerProgress followers)
{
    /// <summary>
    /// The minimum time that a replica stays the leader, and the minimum interval between two transfers from one node.
    /// </summary>
    private static readonly TimeSpan Rest = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private MonotonicTime _next;

    public void Run(RaftNode raft, MonotonicTime now)
    {
        if (now < _next || raft.Role != RaftRole.Leader || replica.Group == GroupId.Meta) return;
        _next = now + Interval;
        if (followers.LeadsFor(now) < Rest || services.Map() is not { } map
            || map.Find(replica.Group) is not { Wanted.Count: 0 } group
            || map.Find(services.Options.Id) is not { } self)
            return;
        var successor = group.Replicas
            .Where(other => other.Kind == ReplicaKind.Voter && raft.Configuration.IsVoter(other.Id)
                && followers.HasRespondedWithin(other.Id, now, services.Options.ElectionTimeoutMin)
                && !followers.DeclinesLeadership(other.Id)
                && map.Find(other.Node) is { State: NodeState.Active } node && !node.SharesMachineWith(self)
                && group.Placement.RankOf(node.Region) <= group.Placement.RankOf(self.Region))
            .MinBy(other => followers.LedByNodeOf(other.Id));
        if (successor is not null && followers.LedByNodeOf(successor.Id) + 1 < services.Led.Count()
            && services.Led.TryHandOver(now, Rest))
            raft.TransferLeadership(successor.Id, now);
    }
}

/// <summary>Counts the data groups that this node leads. Thread-safe.</summary>
internal sealed class LedGroupCounter(Func<NodeView> view)
{
    private long _handedOver = long.MinValue;

    public int Count() => view().Replicas.Count(replica => replica.View.IsLeader && replica.Group != GroupId.Meta);

    /// <summary>Returns true for at most one caller per <paramref name="rest"/> interval.</summary>
    public bool TryHandOver(MonotonicTime now, TimeSpan rest)
    {
        var last = Volatile.Read(ref _handedOver);
        return (last == long.MinValue || now - new MonotonicTime(last) >= rest)
            && Interlocked.CompareExchange(ref _handedOver, now.Nanoseconds, last) == last;
    }
}
