using KvStore.Client.Leases;
using KvStore.Client.Locks;

namespace KvStore.Client.Internal.Recipes.Jobs;

/// <summary>The lock that a worker holds during one attempt at a job. Thread-safe.</summary>
/// <remarks>
/// A fenced write costs four further log entries if the lock belongs to another group. The transaction that ends an
/// attempt therefore compares the job's key instead, which every later attempt changes before its worker runs.
/// </remarks>
internal sealed class JobLock
{
    private readonly KvFence _fence;
    private readonly Func<TimeSpan> _safeFor;
    private readonly Func<JobLockEnd, Task> _release;
    private volatile bool _isFenceShared;
    private int _isReleased;

    public JobLock(KvLock held) => (_fence, Lost, _safeFor, _release) =
        (held.Fence, held.Lost, () => held.SafeFor, _ => held.DisposeAsync().AsTask());

    public JobLock(KvFence fence, KvLease lease, Func<JobLockEnd, Task> release) =>
        (_fence, Lost, _safeFor, _release) = (fence, lease.Lost, () => lease.SafeFor, release);

    public ulong Token => _fence.Token;

    public CancellationToken Lost { get; }

    public TimeSpan SafeFor => IsReleased ? TimeSpan.Zero : _safeFor();

    public bool IsReleased => Volatile.Read(ref _isReleased) != 0;

    /// <summary>
    /// The fence for the transaction that ends the attempt, or null if it needs none. The cluster has to decide if the
    /// lease may have expired, and a fence that the application uses is probably admitted already.
    /// </summary>
    public KvFence? CommitFence => _isFenceShared || SafeFor == TimeSpan.Zero ? _fence : null;

    /// <summary>Returns the fence. From now on, a release takes effect before it returns.</summary>
    public KvFence ShareFence()
    {
        _isFenceShared = true;
        return _fence;
    }

    /// <exception cref="KvFencedException">The attempt has ended.</exception>
    public void ThrowIfReleased()
    {
        if (IsReleased)
            throw new KvFencedException(
                $"lock '{_fence.Lock}': the attempt has already ended and released the job; nothing changed");
    }

    /// <summary>Releases the lock once. If the cluster is unreachable, the lock ends with its lease.</summary>
    public Task ReleaseAsync(JobLockEnd end) => Interlocked.Exchange(ref _isReleased, 1) != 0 ? Task.CompletedTask
        : _release(end == JobLockEnd.Deleted && _isFenceShared ? JobLockEnd.Kept : end);
}
