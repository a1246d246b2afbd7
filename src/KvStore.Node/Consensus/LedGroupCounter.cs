using KvStore.Node.Replicas;
using KvStore.Raft;

namespace KvStore.Node.Consensus;

/// <summary>
/// Counts the data groups that this node leads, and remembers the transfers that no count reflects yet. Thread-safe.
/// </summary>
internal sealed class LedGroupCounter(Func<NodeView> view)
{
    /// <summary>The time in which a transfer fails, or shows in its target's heartbeat responses.</summary>
    private static readonly TimeSpan TransferTime = TimeSpan.FromSeconds(2);

    private readonly List<(GroupId Group, NodeId Target, long LedAfterwards, MonotonicTime At)> _transfers = [];
    private long _handedOver = long.MinValue;

    public int Count() => view().Replicas.Count(IsLed);

    /// <summary>Counts the groups that this node leads and is not handing over.</summary>
    public int CountKept(MonotonicTime now)
    {
        lock (_transfers)
            return view().Replicas.Count(replica => IsLed(replica)
                && !_transfers.Exists(each => each.Group == replica.Group && now - each.At < TransferTime));
    }

    /// <summary>Returns the number of groups that a node leads once this node's transfers have arrived.</summary>
    public long ExpectedOf(NodeId node, uint reported, MonotonicTime now)
    {
        lock (_transfers)
            return _transfers.Where(each => each.Target == node && now - each.At < TransferTime)
                .Aggregate((long)reported, (led, each) => Math.Max(led, each.LedAfterwards));
    }

    public void NoteTransfer(GroupId group, NodeId target, long ledBefore, MonotonicTime now)
    {
        if (group == GroupId.Meta) return;
        lock (_transfers)
        {
            _transfers.RemoveAll(each => now - each.At >= TransferTime);
            _transfers.Add((group, target, ledBefore + 1, now));
        }
    }

    /// <summary>The operations per second of the groups that this node leads.</summary>
    public double TotalRate() => view().Replicas.Sum(replica => replica.View.IsLeader ? replica.Load.TotalRate() : 0);

    /// <summary>Returns true if no caller has been given true within <paramref name="rest"/>.</summary>
    public bool TryHandOver(MonotonicTime now, TimeSpan rest)
    {
        var last = Volatile.Read(ref _handedOver);
        return (last == long.MinValue || now - new MonotonicTime(last) >= rest)
            && Interlocked.CompareExchange(ref _handedOver, now.Nanoseconds, last) == last;
    }

    private static bool IsLed(GroupReplica replica) => replica.View.IsLeader && replica.Group != GroupId.Meta;
}
