using KvStore.Node.Disk;
using KvStore.Node.Peer;
using KvStore.Node.Transport;
using KvStore.Node.Workers;
using KvStore.Raft;
using KvStore.StateMachine.Placement;
using Microsoft.Extensions.Logging;

namespace KvStore.Node.Health;

/// <summary>
/// Samples the node's measures once per second, judges them, and reports them to the peers. It is a worker of its own
/// that does nothing else, so a hanging disk cannot block it, and the lateness of its timer is not caused by its work.
/// </summary>
internal sealed class HealthMonitor(NodeId self, NodeHealth health, WalWriter wal, RoundTrips roundTrips,
    Func<ClusterMap?> map, NodeServices services, NodeFailure failure, ILogger logger) : NodeWorker("health", failure)
{
    private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(50), Interval = TimeSpan.FromSeconds(1);

    /// <summary>The interval of reports during a long sync, so that a leader learns of it before it steps down.
    /// </summary>
    private static readonly TimeSpan UrgentInterval = TimeSpan.FromMilliseconds(250);

    /// <summary>A write may wait for the running sync and for a seal record before its own sync begins.</summary>
    private const int SyncsPerWrite = 3;

    private readonly SampleWindow<TimeSpan> _syncs = new(), _delays = new();
    private readonly SampleWindow<double> _cpu = new();
    private Sickness _sickness;
    private MonotonicTime? _due;
    private MonotonicTime _sampledAt, _reportedAt;
    private TimeSpan _cpuTime, _collectionTime;

    /// <summary>The integral over time of the remaining wait, in square seconds, since the last sample.</summary>
    private double _waited;

    protected override MonotonicTime? RunIteration()
    {
        var (now, collectionTime) = (services.Time.Now, services.GarbageCollectionTime());
        if (_due is not { } due) (_sampledAt, _reportedAt, _cpuTime) = (now, now, services.CpuTimePerCore());
        else _waited += Math.Pow(Math.Max(0, (now - due - (collectionTime - _collectionTime)).TotalSeconds), 2) / 2;
        _collectionTime = collectionTime;

        var pending = health.Syncs.PendingAt(now);
        if (now - _sampledAt >= Interval)
        {
            Sample(pending, now);
            Judge(now);
            Report(pending, now);
        }
        else if (pending >= UrgentInterval && now - _reportedAt >= UrgentInterval)
        {
            Report(pending, now);
        }
        health.DiskStallAllowance = health.Peers.FastestSync(now) * SyncsPerWrite;
        return _due = now + Tick;
    }

    private void Sample(TimeSpan pending, MonotonicTime now)
    {
        var (elapsed, cpuTime) = (now - _sampledAt, services.CpuTimePerCore());
        _delays.Add(TimeSpan.FromSeconds(_waited / elapsed.TotalSeconds));
        _cpu.Add((cpuTime - _cpuTime) / elapsed);
        (_sampledAt, _cpuTime, _waited) = (now, cpuTime, 0);

        var (syncs, median) = health.Syncs.Take();
        if (syncs > 0) _syncs.Add(median);
        else if (pending >= HealthJudge.SyncMin) _syncs.Add(pending);
        // Without writes, nothing would show whether a slow sync was an exception, or whether the disk has recovered.
        if (syncs <= 1 && pending == TimeSpan.Zero
            && (_syncs.Highest >= HealthJudge.SyncMin || _sickness.Ailment == Ailment.SlowDisk))
            wal.Probe(now);
    }

    private void Judge(MonotonicTime now)
    {
        var peers = health.Peers.Describe(Others(), now);
        var typical = new NodeMeasures(_syncs.Typical, _delays.Typical.GetValueOrDefault(),
            NearestRoundTrip(peer => peer.Least), _cpu.Bad.GetValueOrDefault());
        var recent = typical with { Sync = _syncs.Recent, SchedulingDelay = _delays.Recent.GetValueOrDefault() };
        var (before, symptom) = (_sickness.Ailment, HealthJudge.Judge(typical, peers, _sickness.Ailment));
        _sickness = _sickness.Next(symptom, now);
        health.Publish(new HealthStatus(_sickness.Ailment, typical)
        {
            IsRecovering = symptom != _sickness.Ailment,
            IsSuspect = HealthJudge.Judge(recent, peers, Ailment.None) != Ailment.None,
        });
        if (_sickness.Ailment != before) LogChange(before, typical);
    }

    private void LogChange(Ailment before, NodeMeasures measures)
    {
        if (_sickness.Ailment == Ailment.None)
        {
            HealthLogMessages.Healthy(logger, NodeHealth.Describe(before));
            return;
        }
        var (value, measure) = _sickness.Ailment switch
        {
            Ailment.SlowDisk => (measures.Sync, "sync"),
            Ailment.Starved => (measures.SchedulingDelay, "wait for the CPU"),
            _ => (measures.RoundTrip, "round trip; a distant node needs its own Region"),
        };
        HealthLogMessages.Sick(logger, NodeHealth.Describe(_sickness.Ailment),
            (long)value.GetValueOrDefault().TotalMilliseconds, measure, (long)_sickness.Probation.TotalSeconds);
    }

    private void Report(TimeSpan pending, MonotonicTime now)
    {
        _reportedAt = now;
        var report = new HealthReport
        {
            Ailment = (uint)_sickness.Ailment, Suspect = health.Status.IsSuspect,
            Recovering = health.Status.IsRecovering,
            SchedulingDelayUs = Microseconds(_delays.Bad),
            CurrentSyncUs = Math.Max(Microseconds(pending), Microseconds(_syncs.Latest)),
        };
        if (_syncs.Bad is { } sync) report.SyncUs = Microseconds(sync);
        if (NearestRoundTrip(peer => peer.Smoothed) is { } roundTrip) report.RoundTripUs = Microseconds(roundTrip);
        foreach (var (node, _) in Others()) services.Transport.Send(node, new PeerFrame { Health = report });
    }

    /// <summary>Returns null with fewer than two links in the region, where a slow link has no guilty end.</summary>
    private TimeSpan? NearestRoundTrip(Func<PeerRoundTrip, TimeSpan> measure)
    {
        var region = Others().Where(other => other.IsInRegion).Select(other => other.Id).ToList();
        var links = roundTrips.Peers.Where(peer => region.Contains(peer.Node)).ToList();
        return links.Count < 2 ? null : links.Min(measure);
    }

    private IEnumerable<(NodeId Id, bool IsInRegion)> Others() => map() is { } known && known.Find(self) is { } own
        ? known.Nodes.Where(node => node.Id != self).Select(node => (node.Id, node.Region == own.Region)) : [];

    private static uint Microseconds(TimeSpan? time) => (uint)Math.Clamp(time?.TotalMicroseconds ?? 0, 0, int.MaxValue);

    /// <summary>Fails no callers, because none waits for this worker.</summary>
    protected override void Abandon(NodeError error)
    {
    }
}
