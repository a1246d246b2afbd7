using Google.Protobuf;
using KvStore.Node.Apply;
using KvStore.Raft;
using KvStore.StateMachine.Protos.State;
using KvStore.Storage.Engine;

namespace KvStore.Node.Checkpoints;

/// <summary>
/// Requests and begins the checkpoints of one replica. It runs on the worker that owns the replica's applied state.
/// </summary>
internal sealed class CheckpointScheduler(GroupStore recovered, ApplierServices services)
{
    private const int CutStepGrowth = 8;
    /// <summary>
    /// The pause after a checkpoint has failed for lack of memory. It is needed because each such attempt forces a
    /// garbage collection.
    /// </summary>
    private static readonly TimeSpan PauseWithoutMemory = TimeSpan.FromSeconds(5);

    private CheckpointTrigger _trigger = new(recovered.WrittenRecords, recovered.RecoveredStateBytes);
    private Requested _requested;
    private volatile bool _mustTruncateLog;
    /// <summary>The number of steps spent on emptying the tombstone backlog for the requested checkpoint.</summary>
    private long _cutSteps;
    private MonotonicTime? _pausedUntil;

    private enum Requested
    {
        None,

        /// <summary>The checkpoint only speeds up a restart. It keeps the log, which followers may need.</summary>
        KeepingLog,

        TruncatingLog,
    }

    public void CountApplied(Entry entry) => _trigger.LogBytes += entry.Size;

    /// <summary>
    /// Resets the counters that trigger the next checkpoint, because a snapshot has replaced the store.
    /// </summary>
    public void Restart(GroupStore store) => _trigger = new CheckpointTrigger(store.WrittenRecords, stateBytes: 0);

    public void RequestIfDue(ReplicaApplier applier)
    {
        var logBytesMax = services.Budgets.CheckpointBytes;
        if (_trigger.LogBytes >= logBytesMax) Request(applier);
        else if (_requested == Requested.None && _trigger.AreRecordsDue(logBytesMax, applier.Store.WrittenRecords))
            Request(applier, Requested.KeepingLog);
    }

    /// <summary>Requests a checkpoint that truncates the log.</summary>
    public void Request(ReplicaApplier applier) => Request(applier, Requested.TruncatingLog);

    private void Request(ReplicaApplier applier, Requested kind)
    {
        var isQueued = _requested != Requested.None;
        _requested = kind;
        if (!isQueued) services.Maintenance.WantCheckpoint(applier);
    }

    /// <summary>Makes the next checkpoint truncate the log, regardless of its trigger. Thread-safe.</summary>
    public void RequireTruncation() => _mustTruncateLog = true;

    /// <summary>Begins a requested checkpoint when the <see cref="MaintenanceQueue"/> allows it to run.</summary>
    public void Cut(ReplicaApplier applier)
    {
        var (store, applied) = (applier.Store, applier.Machine.Applied);
        // A checkpoint would write all pending tombstones at once, so this job first writes some of them and requeues
        // itself until none remain. Each step writes slightly more than the previous one, so that further deletes
        // cannot postpone the checkpoint indefinitely.
        store.TombstoneBacklog.Write(TombstoneBacklog.StepRecords + CutStepGrowth * _cutSteps++);
        if (!store.TombstoneBacklog.IsEmpty)
        {
            applier.Replica.ApplyWorker.Post(ApplyJob.Cut(applier));
            return;
        }
        var (truncatesUpTo, keptBytes) =
            _requested == Requested.KeepingLog && !_mustTruncateLog ? (LogIndex.None, _trigger.LogBytes) : (applied, 0);
        (_requested, _mustTruncateLog, _cutSteps) = (Requested.None, false, 0);
        // Skip the checkpoint if it would include entries that are not yet durable in the local WAL. That happens only
        // just after a snapshot was installed, while the WAL is still writing the reset of the replica's log.
        if (applied > applier.Replica.Durable)
        {
            services.Maintenance.Finished(applier);
            return;
        }
        var (state, bytes) = TryCapture(applier);
        _trigger = new CheckpointTrigger(store.WrittenRecords, bytes) { LogBytes = keptBytes };
        if (state is null)
        {
            services.Checkpointed(applier, LogIndex.None, new InsufficientMemoryException());
            return;
        }
        var begun = store.BeginCheckpoint(bytes, to => state.WriteTo(to),
            failure => services.Checkpointed(applier, truncatesUpTo, failure));
        Invariant.That(begun, "one checkpoint of a store runs at a time");
    }

    /// <summary>
    /// Captures the group state for a checkpoint. Returns a null state if there is not enough memory for the state or
    /// for its serialized form.
    /// </summary>
    private (GroupState? State, int Bytes) TryCapture(ReplicaApplier applier)
    {
        if (_pausedUntil is { } until && services.Time.Now < until) return default;
        try
        {
            var state = applier.CaptureState();
            var bytes = state.CalculateSize();
            return services.HasRoomToCopy(bytes) ? (state, bytes) : Pause();
        }
        catch (OutOfMemoryException)
        {
            return Pause();
        }

        (GroupState?, int) Pause()
        {
            _pausedUntil = services.Time.Now + PauseWithoutMemory;
            return default;
        }
    }
}
