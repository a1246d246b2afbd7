using KvStore.Node.Apply;
using KvStore.Node.Memory;
using KvStore.Node.Replicas;
using KvStore.Node.Workers;
using KvStore.Raft;
using KvStore.Storage.Engine;

namespace KvStore.Node.Checkpoints;

/// <summary>
/// Runs store maintenance for one group at a time on a node. A job is either a checkpoint followed by a reclaim pass,
/// or the installation of a received snapshot. Except for <see cref="WantCheckpoint"/> and <see cref="Finished"/>,
/// everything runs on the background worker.
/// </summary>
internal sealed class MaintenanceQueue
{
    /// <summary>
    /// The interval at which stores with garbage get a checkpoint. Normally, writes trigger the checkpoints whose
    /// reclaim passes free space. This timer covers stores without writes, for example because the disk was full.
    /// </summary>
    private static readonly TimeSpan LookInterval = TimeSpan.FromSeconds(10);

    private readonly BackgroundWorker _background;
    private readonly Func<IEnumerable<ReplicaApplier>> _appliers;
    private readonly Func<bool> _isDiskScarce;
    private readonly Queue<Job> _waiting = new();
    /// <summary>
    /// The replicas whose checkpoint failed for lack of disk space, or whose last reclaim pass has not freed its space
    /// yet.
    /// </summary>
    private readonly List<ReplicaApplier> _unfinished = [];
    private Job? _running;
    private MonotonicTime _nextLook;

    /// <param name="background">The background worker, which must not have started yet.</param>
    /// <param name="appliers">Returns the appliers of all replicas on the node.</param>
    /// <param name="isDiskScarce">Whether the disk is so full that even a little garbage is worth reclaiming.</param>
    public MaintenanceQueue(BackgroundWorker background, Func<IEnumerable<ReplicaApplier>> appliers,
        Func<bool> isDiskScarce)
    {
        (_background, _appliers, _isDiskScarce) = (background, appliers, isDiskScarce);
        background.AddTimer(Look);
    }

    public required MemoryPressure Memory { get; init; }

    private sealed record Job(ReplicaApplier Applier, JobKind Kind, Action Start);

    private enum JobKind { Checkpoint, Install }

    /// <summary>Queues a checkpoint of the replica, unless one is already queued. Thread-safe.</summary>
    public void WantCheckpoint(ReplicaApplier applier) => _background.Post(() =>
    {
        if (_waiting.Any(job => job.Applier == applier && job.Kind == JobKind.Checkpoint)) return;
        Enqueue(new Job(applier, JobKind.Checkpoint, () => applier.Replica.ApplyWorker.Post(ApplyJob.Cut(applier))));
    });

    /// <summary>
    /// Runs <paramref name="start"/> when no other job is running. The job must call <see cref="Finished"/> when it is
    /// done. Call this method on the background worker.
    /// </summary>
    public void Install(ReplicaApplier applier, Action start) => Enqueue(new Job(applier, JobKind.Install, start));

    /// <summary>
    /// Completes the running job, and runs a reclaim pass on its store if one is needed. Thread-safe.
    /// </summary>
    public void Finished(GroupStore? store) => _background.Post(() => End(store));

    /// <summary>
    /// Like <see cref="Finished"/>, for a checkpoint that failed for lack of disk space. It is retried later.
    /// </summary>
    public void Refused(GroupStore store) => _background.Post(() =>
    {
        _unfinished.Add(_running!.Applier);
        End(store);
    });

    private void End(GroupStore? store)
    {
        if (store is not null && HasWork(store, _running!.Applier.Replica))
        {
            _unfinished.Add(_running.Applier);
            Reclaim(store, _running.Applier);
        }
        _running = null;
        StartNext();
    }

    private MonotonicTime? Look(MonotonicTime now)
    {
        if (now < _nextLook) return _nextLook;
        _nextLook = now + LookInterval;
        foreach (var applier in _appliers())
            if (applier.Replica.StoppedReason is null
                && (_unfinished.Contains(applier) || applier.Store.HasRebuiltPages
                    || HasWork(applier.Store, applier.Replica)))
                WantCheckpoint(applier);
        return _nextLook;
    }

    /// <summary>
    /// Whether the store needs a reclaim pass or a sweep. A corrupt store is skipped, because each pass would copy
    /// records and then fail at the corrupt record.
    /// </summary>
    private bool HasWork(GroupStore store, GroupReplica replica) =>
        replica.Corruption is null && (store.NeedsReclaim || NeedsSweep(store));

    /// <summary>A sweep continues after the disk has room again, so that all deleted data frees its space.</summary>
    private bool NeedsSweep(GroupStore store) => store.IsSweeping || (store.IsWorthSweeping && _isDiskScarce());

    private void Reclaim(GroupStore store, ReplicaApplier applier)
    {
        try
        {
            if (store.NeedsReclaim && store.Reclaim(Memory.FreeBytes)) return;
            // The checkpoint deletes the swept file, which makes room for the next step.
            if (NeedsSweep(store) && store.Sweep()) WantCheckpoint(applier);
        }
        catch (RecordCorruptException corruption)
        {
            applier.Replica.ReportCorruption(corruption);
        }
    }

    private void Enqueue(Job job)
    {
        _waiting.Enqueue(job);
        StartNext();
    }

    private void StartNext()
    {
        if (_running is not null || !_waiting.TryDequeue(out var job)) return;
        _running = job;
        _unfinished.RemoveAll(applier => applier == job.Applier);
        job.Start();
    }
}
