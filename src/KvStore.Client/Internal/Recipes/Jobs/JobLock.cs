using KvStore.Client.Leases;
using KvStore.Client.Locks;

namespace KvStore.Client.Internal.Recipes.Jobs;

/// <summary>The lock that a worker holds during one attempt at a job. Thread-safe.</summary>
/// <remarks>
/// A fenced write costs four additional log entries if the lock belongs to another group. The transaction that finishes
/// an attempt therefore checks instead that the job's key is unchanged. Every later attempt modifies that key before
/// its worker runs. The exception is an uncounted attempt, whose start the cluster had no space to record. Such an
/// attempt is therefore made only on a key that no attempt has modified.
/// </remarks>
internal sealed class JobLock
{
    private readonly KvFence _fence;
    private readonly Func<TimeSpan> _safeFor;
    private readonly Func<JobReleaseReason, Task> _release;
    private volatile bool _isFenceShared;
    private int _isReleased;

    public JobLock(KvLock held) => (_fence, Lost, _safeFor, _release) =
        (held.Fence, held.Lost, () => held.SafeFor, _ => held.DisposeAsync().AsTask());

    public JobLock(KvFence fence, KvLease lease, Func<JobReleaseReason, Task> release) =>
        (_fence, Lost, _safeFor, _release) = (fence, lease.Lost, () => lease.SafeFor, release);

    public ulong Token => _fence.Token;

    /// <summary>Whether the attempt runs although the cluster had no space to record its start.</summary>
    public bool IsUncounted { get; private set; }

    public CancellationToken Lost { get; }

    public TimeSpan SafeFor => IsReleased ? TimeSpan.Zero : _safeFor();

    public bool IsReleased => Volatile.Read(ref _isReleased) != 0;

    /// <summary>
    /// The fence for the transaction that finishes the attempt, or null if none is needed. A fence is used if the lease
    /// may have expired, because only the cluster can then decide whether the lock is held. It is also used if the
    /// application has obtained it, because it is then probably already registered with the group and costs little.
    /// </summary>
    public KvFence? CommitFence => _isFenceShared || SafeFor == TimeSpan.Zero ? _fence : null;

    /// <summary>
    /// Returns the fence for the application's own writes. After this call, the lock is always released immediately,
    /// even if the job is deleted.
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
