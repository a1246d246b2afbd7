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
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    /// <summary>The interval of reports during a long sync, so that a leader learns of it before it steps down.
    /// </summary>
    private static readonly TimeSpan UrgentInterval = NodeHealth.LongSync;

    /// <summary>A write may wait for the running sync and for a seal record before its own sync begins.</summary>
    private const int SyncsPerWrite = 3;

    private readonly SampleWindow<TimeSpan> _syncs = new(), _delays = new();
    private readonly SampleWindow<double> _cpu = new(), _stopped = new();
    private readonly SchedulingMeter _scheduling = new(new SeededRandom(services.Seed), services.TimerTolerance);
    private Sickness _sickness;
    private bool _hasRun;
    private MonotonicTime _sampledAt, _reportedAt;
    private TimeSpan _cpuTime, _collectionTime;
    private double _cores = 1;

    protected override MonotonicTime? RunIteration()
    {
        var (now, collectionTime) = (services.Time.Now, services.GarbageCollectionTime());
        if (!_hasRun) (_sampledAt, _reportedAt, _cpuTime) = (now, now, services.CpuTimePerCore());
        var due = _scheduling.Ran(now, excused: collectionTime - _collectionTime);
        (_hasRun, _collectionTime) = (true, collectionTime);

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
        return due;
    }

    private void Sample(TimeSpan pending, MonotonicTime now)
    {
        var (elapsed, cpuTime) = (now - _sampledAt, services.CpuTimePerCore());
        var processors = services.Cores.Processors;
        _cores = Math.Min(services.Cores.Usable, services.CpuQuota() ?? processors);
        _cpu.Add((cpuTime - _cpuTime) / elapsed * processors / _cores);
        (_sampledAt, _cpuTime) = (now, cpuTime);

        var (delay, stopped) = _scheduling.Take();
        _delays.Add(delay);
        _stopped.Add(stopped);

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
        var peers = health.Peers.Describe(Others());
        var stallDelay = _scheduling.Stalls.TypicalDelay(now);
        // The work that piles up during long stalls keeps the process busy between them, but does not cause them.
        var cpu = stallDelay > TimeSpan.Zero ? 0 : _cpu.Bad.GetValueOrDefault();
        var typical = new NodeMeasures(_syncs.Typical, Longer(_delays.Typical, stallDelay),
            NearestRoundTrip(peer => peer.Least), cpu)
        {
            Stopped = _stopped.Typical.GetValueOrDefault(), Cores = _cores,
        };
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
            SchedulingDelayUs = Microseconds(Longer(_delays.Bad, _scheduling.Stalls.BadDelay(now))),
            Millicores = (uint)Math.Ceiling(1000 * _cores),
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

    private static TimeSpan Longer(TimeSpan? one, TimeSpan other) => one > other ? one.Value : other;

    private static uint Microseconds(TimeSpan? time) => (uint)Math.Clamp(time?.TotalMicroseconds ?? 0, 0, int.MaxValue);

    /// <summary>Fails no callers, because none waits for this worker.</summary>
    protected override void Abandon(NodeError error)
    {
    }
}
