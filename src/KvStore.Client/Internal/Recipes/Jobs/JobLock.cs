using KvStore.Client.Leases;
using KvStore.Client.Locks;

namespace KvStore.Client.Internal.Recipes.Jobs;

/// <summary>The lock that a worker holds during one attempt at a job. Thread-safe.</summary>
/// <remarks>
/// A fenced write costs four additional log entries if the lock belongs to another group. The transaction that finishes
/// an attempt therefore normally has no fence, and checks instead that the job's key is unchanged. That check detects a
/// later attempt, because every attempt modifies the key before its worker runs. The exception is an "uncounted"
/// attempt, which runs without modifying the key because the cluster has no space for the write. An earlier worker
/// could not detect such an attempt, so it is allowed only for a job that has never been started.
/// </remarks>
internal sealed class JobLock
{
    private readonly KvFence _fence;
    private readonly Func<TimeSpan> _safeFor;
    private readonly Func<JobReleaseReason, Task> _release;
    private volatile bool _isFenceShared;
    private int _isReleased;

    public JobLock(KvLock held) =>
        (_fence, Lease, Lost, _safeFor, _release) =
            (held.Fence, held.Lease, held.Lost, () => held.SafeFor, _ => held.DisposeAsync().AsTask());

    public JobLock(KvFence fence, KvLease lease, Func<JobReleaseReason, Task> release) =>
        (_fence, Lease, Lost, _safeFor, _release) = (fence, lease.Id, lease.Lost, () => lease.SafeFor, release);

    public ulong Token => _fence.Token;

    public KvLeaseId Lease { get; }

    /// <summary>Whether the attempt runs although the cluster had no space to record its start.</summary>
    public bool IsUncounted { get; private set; }

    public CancellationToken Lost { get; }

    public TimeSpan SafeFor => IsReleased ? TimeSpan.Zero : _safeFor();

    public bool IsReleased => Volatile.Read(ref _isReleased) != 0;

    /// <summary>
    /// The fence for the transaction that finishes the attempt, or null if none is needed. The fence is used in two
    /// cases. If the lease may have expired, only the cluster can decide whether the lock is still held. If the
    /// application has obtained the fence for its own writes, the group probably knows the fencing token already, so
    /// checking it costs little.
    /// </summary>
    public KvFence? CommitFence => _isFenceShared || SafeFor == TimeSpan.Zero ? _fence : null;

    /// <summary>
    /// Returns the fence for the application's own writes. After this call, finishing the attempt always releases the
    /// lock immediately. Otherwise the lock of a deleted job may stay held until its lease is revoked.
    /// </summary>
    public KvFence ShareFence()
    {
        _isFenceShared = true;
        return _fence;
    }

    /// <summary>
    /// Records that the start of the attempt could not be stored. The job's key is then unchanged, so the transaction
    /// that finishes the attempt must use the fence.
    /// </summary>
    public void MarkUncounted() => IsUncounted = _isFenceShared = true;

    /// <exception cref="KvFencedException">The attempt has ended.</exception>
    public void ThrowIfReleased()
    {
        if (IsReleased)
            throw new KvFencedException(
                $"lock '{_fence.Lock}': the attempt has already ended and released the job; nothing changed");
    }

    /// <summary>
    /// Releases the lock on the first call. If the cluster is unreachable, the lock is released when its lease expires.
    /// </summary>
    public Task ReleaseAsync(JobReleaseReason end) => Interlocked.Exchange(ref _isReleased, 1) != 0 ? Task.CompletedTask
        : _release(end == JobReleaseReason.Deleted && _isFenceShared ? JobReleaseReason.Kept : end);
}
