using KvStore.Node.Replicas;
using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Consensus;

/// <summary>
/// Hands a group to a voter whose node leads fewer groups, by more than one, so that no hand-over is ever worth taking
/// back. Nodes say with their answers to heartbeats how many they lead. Those of one machine share its processors, and
/// there it does not matter who leads (docs/internals/decisions/first-leaders.md).
/// </summary>
internal sealed class LeaderBalance(GroupReplica replica, DriverServices services, FollowerProgress followers)
{
    /// <summary>A leader stays for that long, and a node hands over one group in that time.</summary>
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
        var heir = group.Replicas.Where(other => other.Kind == ReplicaKind.Voter && raft.Configuration.IsVoter(other.Id)
                && followers.IsHeard(other.Id, now, services.Options.ElectionTimeoutMin)
                && map.Find(other.Node) is { State: NodeState.Active } node && !node.SharesMachineWith(self))
            .MinBy(other => followers.LedByNodeOf(other.Id));
        if (heir is not null && followers.LedByNodeOf(heir.Id) + 1 < services.Led.Count()
            && services.Led.TryHandOver(now, Rest))
            raft.TransferLeadership(heir.Id, now);
    }
}

/// <summary>The groups with data that this node leads. Thread-safe.</summary>
internal sealed class LedGroups(Func<NodeView> view)
{
    private long _handedOver = long.MinValue;

    public int Count() => view().Replicas.Count(replica => replica.View.IsLeader && replica.Group != GroupId.Meta);

    /// <summary>True for one of those that ask in that time.</summary>
    public bool TryHandOver(MonotonicTime now, TimeSpan rest)
    {
        var last = Volatile.Read(ref _handedOver);
        return (last == long.MinValue || now - new MonotonicTime(last) >= rest)
            && Interlocked.CompareExchange(ref _handedOver, now.Nanoseconds, last) == last;
    }
}
