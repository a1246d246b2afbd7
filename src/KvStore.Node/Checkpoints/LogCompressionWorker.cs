using KvStore.Node.Admission;
using KvStore.Node.Apply;
using KvStore.Node.Measures;
using KvStore.Node.Replicas;
using KvStore.Node.Time;
using KvStore.Node.Workers;
using KvStore.Raft;
using KvStore.StateMachine.Placement;
using KvStore.Storage.Engine;
using KvStore.Storage.Engine.LogFiles;

namespace KvStore.Node.Checkpoints;

/// <summary>
/// Compresses the finished log files of a node's stores, one file at a time and the groups in turn
/// (docs/internals/decisions/log-compression.md). It has its own thread, so no checkpoint waits for it.
/// </summary>
/// <param name="isDiskScarce">Whether the disk is nearly full.</param>
internal sealed class LogCompressionWorker(Func<NodeView> view, MaintenanceQueue maintenance, Func<bool> isDiskScarce,
    BackgroundAdmission admission, ITimeSource time, NodeFailure failure) : NodeWorker("log compression", failure)
{
    /// <summary>The number of files at the start of a log that a running log compaction will soon delete.</summary>
    private const int FilesAboutToBeReclaimed = 2;

    private static readonly TimeSpan StepPause = TimeSpan.FromMilliseconds(1), PollInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(30);
    /// <summary>How long a complete file waits for a checkpoint that writes trigger, before one is requested.</summary>
    private static readonly TimeSpan CheckpointDelay = TimeSpan.FromSeconds(5);

    /// <summary>The replica whose file is being compressed, and the compressor that works on that file.</summary>
    private (GroupReplica Replica, LogCompressor Compressor)? _current;
    private GroupId _lastGroup;
    private HashSet<GroupId> _awaitingCheckpoint = [];
    private MonotonicTime _nextStep, _nextCheckpointRequests;
    private volatile bool _isPostponed;

    public NodeWorkerMetrics? Measures { get; init; }

    /// <summary>The age below which the files of a log that is being overwritten stay plain.</summary>
    public required TimeSpan Delay { get; init; }

    /// <summary>Returns the free disk space.</summary>
    public required Func<long> AvailableBytes { get; init; }

    public override bool IsLowPriority => true;

    /// <summary>The size of the complete log files that are due for compression. Thread-safe.</summary>
    public long PendingBytes => Stores().Sum(store => store.Compressor.PendingBytes);

    /// <summary>Whether a file is being compressed, or is about to be. Thread-safe.</summary>
    public bool IsBusy => !_isPostponed && Stores().Any(store => store.Compressor.HasWork());

    protected override MonotonicTime? RunIteration()
    {
        var now = time.Now;
        if (now < _nextStep) return _nextStep;
        _isPostponed = false;
        if (_current is null && Delay > TimeSpan.Zero) DeferYoungFiles(now);
        if (now >= _nextCheckpointRequests) RequestCheckpoints(now);
        if (Step() is not { } step) return _nextStep = now + PollInterval;
        Measures?.CountCompressionSavings(step.SavedBytes);
        _isPostponed = step.Outcome == CompressionOutcome.Postponed;
        if (step.Outcome != CompressionOutcome.Advanced)
        {
            _current = null;
            maintenance.ResumeSweeps();
        }

        now = time.Now;
        // Each byte is processed twice, because the copy is verified, so each pass is charged for half of it.
        var admitted = admission.ChargeCopy(step.ProcessedBytes / 2, now);
        var earliest = now + (_isPostponed ? RetryDelay : StepPause);
        return _nextStep = admitted > earliest ? admitted : earliest;
    }

    /// <summary>Does nothing, because no caller waits for this worker.</summary>
    protected override void Abandon(NodeError error)
    {
    }

    /// <returns>Null if there is nothing to compress.</returns>
    private CompressionStep? Step()
    {
        var skippedFiles = 0;
        if (_current is null)
        {
            var (next, its) = Stores().Where(store => store.Compressor.HasWork(SkippedFilesOf(store.Applier)))
                .OrderBy(store => (store.Applier.Replica.Group.Value <= _lastGroup.Value,
                    store.Applier.Replica.Group.Value)).FirstOrDefault();
            if (next is null) return null;
            (_current, _lastGroup, skippedFiles) = ((next.Replica, its), next.Replica.Group, SkippedFilesOf(next));
        }

        var (replica, compressor) = _current.Value;
        try
        {
            return compressor.Step(skippedFiles, CompressedFormat.SmallFrames);
        }
        catch (RecordCorruptException corruption)
        {
            replica.ReportCorruption(corruption);
            return new CompressionStep(CompressionOutcome.Ended);
        }
    }

    /// <summary>
    /// Defers the files that log compaction may soon delete, unless the plain files take more space than is left.
    /// </summary>
    private void DeferYoungFiles(MonotonicTime now)
    {
        var stores = Stores().ToList();
        var hasRoom = !isDiskScarce() && stores.Sum(store => store.Compressor.PlainBytes) < AvailableBytes();
        foreach (var (applier, compressor) in stores)
            compressor.Defer(now, hasRoom && applier.Store.LogSweep.IsBeingOverwritten ? Delay : TimeSpan.Zero);
    }

    /// <summary>On a nearly full disk, log compaction may have no room to continue, so no file is skipped.</summary>
    private int SkippedFilesOf(ReplicaApplier applier) =>
        applier.Store.LogSweep.IsActive && !isDiskScarce() ? FilesAboutToBeReclaimed : 0;

    private void RequestCheckpoints(MonotonicTime now)
    {
        _nextCheckpointRequests = now + CheckpointDelay;
        HashSet<GroupId> awaiting = [];
        foreach (var (applier, _) in Stores().Where(store => store.Compressor.NeedsCheckpoint))
        {
            if (_awaitingCheckpoint.Contains(applier.Replica.Group)) maintenance.WantCheckpoint(applier);
            else awaiting.Add(applier.Replica.Group);
        }

        _awaitingCheckpoint = awaiting;
    }

    /// <summary>Returns the stores that may be compressed.</summary>
    private IEnumerable<(ReplicaApplier Applier, LogCompressor Compressor)> Stores()
    {
        var known = view();
        // Before the raise, the node may still return to a release that cannot read these files.
        if (known.Map is null || known.Map.AwaitsRaise()) yield break;
        foreach (var replica in known.Replicas)
            if (replica is { Corruption: null, StoppedReason: null }
                && known.FindApplier(replica.Group) is { Store.Compressor: { } compressor } applier)
                yield return (applier, compressor);
    }
}
