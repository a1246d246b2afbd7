using KvStore.Node.Apply;
using KvStore.Node.Memory;
using KvStore.Node.Replicas;
using KvStore.Node.Workers;
using KvStore.Raft;
using KvStore.Storage.Engine;

namespace KvStore.Node.Checkpoints;

/// <summary>
/// What may be done to a group's store by one group at a time on a node: checkpoints with the reclaim pass that
/// follows, and the switch to a received snapshot. All but <see cref="WantCheckpoint"/> and <see cref="Finished"/>
/// happens on the background worker.
/// </summary>
internal sealed class MaintenanceQueue
{
    /// <summary>
    /// Writes bring checkpoints, and these bring passes and give the space back. Where nothing is written, because the
    /// disk was full or nobody has anything to write, stores with garbage get theirs after this time.
    /// </summary>
    private static readonly TimeSpan LookInterval = TimeSpan.FromSeconds(10);

    private readonly BackgroundWorker _background;
    private readonly Func<IEnumerable<ReplicaApplier>> _appliers;
    private readonly Func<bool> _isDiskScarce;
    private readonly Queue<Job> _waiting = new();
    /// <summary>Whose checkpoint found no room, or whose last pass has not given its space back yet.</summary>
    private readonly List<ReplicaApplier> _unfinished = [];
    private Job? _running;
    private MonotonicTime _nextLook;

    /// <param name="background">Not started yet.</param>
    /// <param name="appliers">Those of the node.</param>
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

    /// <summary>From any thread. A checkpoint of that replica that waits already is enough.</summary>
    public void WantCheckpoint(ReplicaApplier applier) => _background.Post(() =>
    {
        if (_waiting.Any(job => job.Applier == applier && job.Kind == JobKind.Checkpoint)) return;
        Enqueue(new Job(applier, JobKind.Checkpoint, () => applier.Replica.ApplyWorker.Post(ApplyJob.Cut(applier))));
    });

    /// <summary>
    /// Background worker: runs <paramref name="start"/> when no other job runs; it ends with <see cref="Finished"/>.
    /// </summary>
    public void Install(ReplicaApplier applier, Action start) => Enqueue(new Job(applier, JobKind.Install, start));

    /// <summary>
    /// From any thread: the running job is done; its store is given a reclaim pass when it wants one.
    /// </summary>
    public void Finished(GroupStore? store) => _background.Post(() => End(store));

    /// <summary>As <see cref="Finished"/>, but the disk had no room for the checkpoint: another one is tried.</summary>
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

    /// <summary>Each pass over a store with a corrupt record would copy records and then fail at that one.</summary>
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
        catch (RecordDamagedException damage)
        {
            applier.Replica.ReportDamage(damage);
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
