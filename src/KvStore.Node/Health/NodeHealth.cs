using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.Health;

/// <summary>
/// The health of this node and its peers, as <see cref="HealthMonitor"/> publishes it. It only influences which
/// replicas lead, so safety depends on none of it. Thread-safe, and no member waits for the disk or a worker.
/// </summary>
internal sealed class NodeHealth(NodeId self, PeerReports peers, Func<ClusterMap?> map, ITimeSource time)
{
    /// <summary>A node reports a sync to its peers as soon as it has lasted this long.</summary>
    public static readonly TimeSpan LongSync = TimeSpan.FromMilliseconds(250);

    private volatile HealthStatus _status = new(Ailment.None, new(Sync: null, TimeSpan.Zero));
    private volatile bool _isEvicted;
    private long _stallAllowance, _evictions;

    public HealthStatus Status => _status;

    public SyncMeter Syncs { get; } = new();

    public PeerReports Peers => peers;

    /// <summary>The age of the write to the log that is in progress, or zero.</summary>
    public TimeSpan PendingSync => Syncs.PendingAt(time.Now);

    /// <summary>Whether the node must give up its leaderships, because it is sick or an operator has said so.</summary>
    public bool EvictsLeaders => _isEvicted || _status.Ailment != Ailment.None;

    /// <summary>Whether the node should receive no further leaderships.</summary>
    public bool DeclinesLeadership => EvictsLeaders || _status.IsSuspect;

    /// <inheritdoc cref="RaftNode.DiskStallAllowance"/>
    public TimeSpan DiskStallAllowance
    {
        get => new(Volatile.Read(ref _stallAllowance));
        set => Volatile.Write(ref _stallAllowance, value.Ticks);
    }

    /// <summary>The leadership transfers that the node has begun because of <see cref="EvictsLeaders"/>.</summary>
    public long Evictions => Volatile.Read(ref _evictions);

    public void CountEviction() => Interlocked.Increment(ref _evictions);

    public void Publish(HealthStatus status) => _status = status;

    public void MapApplied(ClusterMap applied) => _isEvicted = applied.Find(self) is { LeadersEvicted: true };

    /// <summary>Returns a node's verdict on itself, or none if it has not reported one recently.</summary>
    public Ailment AilmentOf(NodeId node) =>
        node == self ? _status.Ailment : (Ailment)(peers.Of(node, time.Now)?.Ailment ?? 0);

    /// <summary>
    /// Whether a peer's latest sync is long, and much longer than this node's usual one. A stalled disk costs the peer
    /// its leaderships some seconds before the peer declines new ones.
    /// </summary>
    public bool HasStalledDisk(NodeId peer)
    {
        var sync = TimeSpan.FromMicroseconds(peers.Of(peer, time.Now)?.CurrentSyncUs ?? 0);
        return sync >= LongSync && sync > HealthJudge.Ratio * _status.Measures.Sync.GetValueOrDefault();
    }

    /// <summary>Returns why an operator's transfer of a leadership to the node would be undone, or null.</summary>
    public string? TransferRefusal(NodeId target) =>
        map()?.Find(target) is { LeadersEvicted: true }
            ? $"leaders are evicted from node {target}; run kvctl node allow-leaders {target} first"
        : AilmentOf(target) is not Ailment.None and var ailment
            ? $"node {target} takes no leaderships until it has recovered from {Describe(ailment)}" : null;

    public static string Describe(Ailment ailment) => ailment switch
    {
        Ailment.SlowDisk => "a slow disk",
        Ailment.Starved => "CPU starvation",
        Ailment.SlowLinks => "slow links",
        _ => "a slowdown",
    };
}
