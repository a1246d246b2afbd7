using System.Collections.Concurrent;
using KvStore.Node.Consensus;
using KvStore.Node.Health;
using KvStore.Node.Measures;
using KvStore.Node.Replicas;
using KvStore.Node.Time;
using KvStore.Node.Transport;
using KvStore.Node.Workers;
using KvStore.Raft;
using KvStore.Storage.Wal;

namespace KvStore.Node.Disk;

/// <summary>
/// The only writer of the node's WAL. It combines the submissions of all loops into one batch, writes and syncs the
/// batch once, and then acknowledges it to each loop.
/// </summary>
internal sealed class WalWriter : NodeWorker
{
    /// <summary>
    /// How often the writer checks for free space while the disk or the WAL is full. It must poll, because no writes
    /// happen in that state. This is also the minimum interval between requests for the same checkpoint.
    /// </summary>
    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);

    private readonly Wal _wal;
    private readonly ITimeSource _time;
    private readonly NodeWorkerMetrics? _measures;
    private readonly Func<GroupId, bool> _tryCheckpoint;
    private readonly Func<NodeView> _view;
    private readonly Inbox<WalSubmission> _inbox;
    private readonly ConcurrentQueue<Action<Wal>> _posted = new();
    private readonly WalBatch _batch = new();
    /// <summary>The submissions whose acknowledgement waits for <see cref="WalFileGuard.IsCopyOutdated"/>.</summary>
    private List<WalSubmission>? _unacknowledged;
    private MonotonicTime _askAgainAt;
    private (GroupId Group, LogIndex First) _asked;
    private volatile bool _awaitsCheckpoint;
    private volatile DiskLevel _disk;
    private volatile bool _isRoomWanted, _isProbeWanted;

    /// <param name="wal">The WAL, which nothing else may write.</param>
    /// <param name="time">The node's clock.</param>
    /// <param name="failure">Receives fatal errors.</param>
    /// <param name="measures">The node's metrics, or null.</param>
    /// <param name="view">Returns the node's replicas.</param>
    /// <param name="tryCheckpoint">Requests a checkpoint of a group whose old entries prevent the WAL from shrinking.
    /// Returns false if the group's replica has stopped.</param>
    public WalWriter(Wal wal, ITimeSource time, NodeFailure failure, NodeWorkerMetrics? measures, Func<NodeView> view,
        Func<GroupId, bool> tryCheckpoint)
        : base("wal", failure)
    {
        _wal = wal;
        _time = time;
        _measures = measures;
        _view = view;
        _tryCheckpoint = tryCheckpoint;
        _disk = LevelOf(wal);
        _inbox = new Inbox<WalSubmission>(this);
    }

    public required SyncMeter Syncs { get; init; }

    public required RoundTrips RoundTrips { get; init; }

    public required WalFileGuard Files { get; init; }

    /// <summary>How full the disk was after the last write or check.</summary>
    public DiskLevel Disk => _disk;

    /// <summary>
    /// Whether the WAL is at its target size and a checkpoint will shrink it. Until then, writes wait and replicated
    /// entries are refused. This is never true while the oldest entry is uncommitted, because committing that entry may
    /// require appending further entries.
    /// </summary>
    public bool AwaitsCheckpoint => _awaitsCheckpoint;

    public override WorkerRole Role => WorkerRole.Log;

    public void Submit(WalSubmission submission, MonotonicTime? now = null)
    {
        Syncs.Requested(now ?? _time.Now);
        _inbox.Post(submission);
    }

    /// <summary>Runs an action between two batches, as the only user that may change the WAL. Thread-safe.</summary>
    public void Post(Action<Wal> work)
    {
        _posted.Enqueue(work);
        Wake();
    }

    /// <summary>Asks for a sync even if there is nothing to write, to measure the disk. Thread-safe.</summary>
    public void Probe(MonotonicTime now)
    {
        Syncs.Requested(now);
        _isProbeWanted = true;
        Wake();
    }

    /// <summary>Asks the WAL to delete the files that it keeps for reuse. Thread-safe.</summary>
    public void WantRoom()
    {
        _isRoomWanted = true;
        Wake();
    }

    protected override MonotonicTime? RunIteration()
    {
        if (_unacknowledged is { } waiting)
        {
            Files.CheckIfDue(_time.Now);
            if (Files.IsCopyOutdated) return Files.NextCheck;

            _unacknowledged = null;
            Acknowledge(waiting);
        }

        Syncs.BeginIteration(_time.Now);
        if (_isRoomWanted)
        {
            _isRoomWanted = false;
            _wal.DeleteSpareSegments();
        }
        while (_posted.TryDequeue(out var work)) work(_wal);
        var submissions = _inbox.Drain();
        foreach (var submission in submissions)
        {
            _batch.HardStates.AddRange(submission.HardStates);
            _batch.Records.AddRange(submission.Records);
        }
        if (!_batch.IsEmpty)
        {
            if (_measures is null) _wal.Write(_batch);
            else WriteMeasured(_measures);
            Syncs.Synced(BytesOf(_batch), _time.Now);
            _batch.Clear();
            Files.CheckBeforeAcknowledging();
        }
        else if (_isProbeWanted && _wal.TryProbe())
        {
            Syncs.Synced(0, _time.Now);
        }
        _isProbeWanted = false;
        if (Files.IsCopyOutdated)
        {
            // The iteration stays open for the sync meter, so the node hands its leaders over as for a stalled disk.
            _unacknowledged = [.. submissions];
            return Files.NextCheck ?? _time.Now;
        }

        Acknowledge(submissions);
        var again = AfterWrite();
        var end = _time.Now;
        Syncs.EndIteration(end);

        Files.CheckIfDue(end);
        return again is null || Files.NextCheck < again ? Files.NextCheck : again;
    }

    private static void Acknowledge(List<WalSubmission> submissions)
    {
        foreach (var submission in submissions)
        {
            submission.Written?.Invoke();
            submission.Loop.Post(LoopInput.Durable(submission));
        }
    }

    private static long BytesOf(WalBatch batch)
    {
        var bytes = 0L;
        foreach (var record in batch.Records)
            for (var i = 0; record.Kind == WalRecordKind.Entries && i < record.Entries.Count; i++)
                bytes += record.Entries[i].Payload.Length;
        return bytes;
    }

    private void WriteMeasured(NodeWorkerMetrics measures)
    {
        var begin = _time.Now;
        measures.SlowSyncs.Begin(begin);
        _wal.Write(_batch);
        var end = _time.Now;
        measures.SlowSyncs.End(end);
        measures.LogSyncs.Add(end - begin);
    }

    private MonotonicTime? AfterWrite()
    {
        var now = _time.Now;
        // Also measure the syncs that the WAL performs while it is idle, because they delay the next write.
        _measures?.SlowSyncs.Begin(now);
        var again = _wal.Idle(now);
        _measures?.SlowSyncs.End(_time.Now);
        _disk = LevelOf(_wal);
        KeepToTarget(now);
        while (_wal.QuietGroups.TryTakeDue(out var quiet))
            if (MayReleaseEarly(quiet)) _tryCheckpoint(quiet);
        if ((!_wal.HasRoom || _wal.IsAtTarget) && (again is null || again > CheckInterval)) again = CheckInterval;
        return again is { } wait ? now + wait : null;
    }

    /// <inheritdoc cref="QuietGroups.IndexToRelease"/>
    public LogIndex IndexToRelease(GroupId group) =>
        MayReleaseEarly(group) ? _wal.QuietGroups.IndexToRelease(group) : LogIndex.None;

    /// <summary>
    /// A stopped replica cannot checkpoint. While a node of the group is unresponsive, the followers release nothing
    /// early either, because any of them may lead when that node returns.
    /// </summary>
    private bool MayReleaseEarly(GroupId group) => _view().Find(group) is { StoppedReason: null }
        && _view().Map?.Find(group)?.Replicas.Any(other => RoundTrips.Unresponsive.Contains(other.Node)) != true;

    private static DiskLevel LevelOf(Wal wal) =>
        wal.HasRoom ? DiskLevel.Roomy : wal.HasRoomForOthers ? DiskLevel.NearlyFull : DiskLevel.Full;

    private void KeepToTarget(MonotonicTime now)
    {
        if (_wal.GroupToCheckpoint is not { } group)
        {
            _awaitsCheckpoint = false;
            return;
        }
        var first = _wal.FirstIndexOf(group);
        var canForget = first <= _wal.IndexToForget(group)
            && _view().Find(group) is { LogRepair: LogRepairStage.None } replica && !MayBeNeededByPeer(replica)
            && !replica.ReplacesStore
            && (replica.StoppedReason is not null || first <= replica.Commit);
        var isFull = canForget && _wal.IsAtTarget;
        if (isFull && !_awaitsCheckpoint) _measures?.CountCheckpointWait();
        _awaitsCheckpoint = isFull;
        if (!canForget || ((group, first) == _asked && now < _askAgainAt)) return;
        (_asked, _askAgainAt) = ((group, first), now + CheckInterval);
        if (!_tryCheckpoint(group)) Forget(group);
    }

    /// <summary>
    /// A group without a leader may be waiting for a replica that needs this node's old entries, so the salvaged
    /// segments stay while there is room.
    /// </summary>
    private bool MayBeNeededByPeer(GroupReplica replica) => _wal.Corruption is not null
        && replica.StoppedReason is null && replica.View.Leader == NodeId.None && _wal.HasRoom && !_wal.IsAtTarget;

    /// <summary>Discards the group's entries from the older half of the WAL, as a checkpoint would.</summary>
    private void Forget(GroupId group)
    {
        _batch.Records.Add(_wal.RecordToForget(group));
        _wal.Write(_batch);
        _batch.Clear();
        // Run another iteration, which seals the WAL and thereby releases the segments that are no longer needed.
        Wake();
    }

    /// <summary>Fails no callers, because the loops that wait for acknowledgements fail their own callers.</summary>
    protected override void Abandon(NodeError error)
    {
    }
}
