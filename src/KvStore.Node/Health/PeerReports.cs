using KvStore.Node.Peer;
using KvStore.Raft;

namespace KvStore.Node.Health;

/// <summary>The latest health reports of the other nodes. Thread-safe.</summary>
internal sealed class PeerReports
{
    private static readonly TimeSpan AgeMax = TimeSpan.FromSeconds(3);

    /// <summary>
    /// A report serves for this many comparisons. They are counted instead of seconds, because a peer sends nothing
    /// during a pause that it shares with this node, and must not appear to be faster afterwards.
    /// </summary>
    private const int ComparisonsPerReport = 5;

    private readonly Lock _lock = new();
    private readonly Dictionary<NodeId, (HealthReport Report, MonotonicTime At)> _reports = [];
    private readonly Dictionary<NodeId, MonotonicTime> _unwellSince = [];
    private readonly Dictionary<NodeId, int> _comparisons = [];

    public void Received(NodeId from, HealthReport report, MonotonicTime now)
    {
        lock (_lock)
        {
            _reports[from] = (report, now);
            _comparisons[from] = 0;
            if (report is { Ailment: 0, Suspect: false }) _unwellSince.Remove(from);
            else _unwellSince.TryAdd(from, now);
        }
    }

    /// <summary>Returns since when a peer has been sick or suspect, or null if it is not known to be.</summary>
    public MonotonicTime? UnwellSince(NodeId node, MonotonicTime now)
    {
        lock (_lock) return Of(node, now) is not null && _unwellSince.TryGetValue(node, out var since) ? since : null;
    }

    /// <summary>Returns the peer's report, or null if it has sent none recently.</summary>
    public HealthReport? Of(NodeId node, MonotonicTime now)
    {
        lock (_lock) return _reports.TryGetValue(node, out var last) && now - last.At < AgeMax ? last.Report : null;
    }

    /// <summary>Describes those of the peers that report. Only round trips within a region are comparable.</summary>
    public List<PeerHealth> Describe(IEnumerable<(NodeId Id, bool IsInRegion)> peers)
    {
        var described = new List<PeerHealth>();
        foreach (var (id, isInRegion) in peers)
        {
            if (TakeForComparison(id) is not { } report) continue;

            var ailment = report.Recovering ? Ailment.None : (Ailment)report.Ailment;
            described.Add(new PeerHealth(MeasuresOf(report, isInRegion), ailment));
        }
        return described;
    }

    /// <summary>Returns the current sync time of the fastest peer, or zero if no peer reports.</summary>
    public TimeSpan FastestSync(MonotonicTime now)
    {
        var fastest = uint.MaxValue;
        lock (_lock)
            foreach (var (report, at) in _reports.Values)
                if (now - at < AgeMax) fastest = Math.Min(fastest, report.CurrentSyncUs);
        return TimeSpan.FromMicroseconds(fastest == uint.MaxValue ? 0 : fastest);
    }

    private static NodeMeasures MeasuresOf(HealthReport report, bool isInRegion) => new(
        report.HasSyncUs ? TimeSpan.FromMicroseconds(report.SyncUs) : null,
        TimeSpan.FromMicroseconds(report.SchedulingDelayUs),
        isInRegion && report.HasRoundTripUs ? TimeSpan.FromMicroseconds(report.RoundTripUs) : null)
    {
        Cores = report.Millicores / 1000.0,
    };

    private HealthReport? TakeForComparison(NodeId node)
    {
        lock (_lock)
        {
            if (!_comparisons.TryGetValue(node, out var made) || made == ComparisonsPerReport) return null;
            _comparisons[node] = made + 1;
            return _reports[node].Report;
        }
    }
}
