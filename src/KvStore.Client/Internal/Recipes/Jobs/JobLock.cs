using KvStore.Client.Leases;

namespace KvStore.Client.Internal.Recipes.Jobs;

/// <summary>The lock that a worker holds during one attempt at a job. Thread-safe.</summary>
/// <remarks>
/// <para>A write with a fencing token costs four additional log entries if the lock belongs to another Raft group. The
/// transaction that finishes an attempt therefore normally has no fence, and checks instead that the job's key is
/// unchanged. That check detects that another worker has taken over the job, because every attempt modifies the key
/// before it runs.</para>
/// <para>There is one exception. If the cluster has no space for that write, an attempt runs without modifying the key,
/// and is called "uncounted". An earlier worker could not detect such an attempt, so it is allowed only for a job that
/// has never been started.</para>
/// </remarks>
internal sealed class JobLock(KvFence fence, KvLease lease, Func<JobReleaseReason, Task> release)
{
    private volatile bool _isFenceShared;
    private int _isReleased;

    /// <summary>The lock's name in the cluster.</summary>
    public string Name => fence.Lock;

    public ulong Token => fence.Token;

    public KvLeaseId Lease => lease.Id;

    /// <summary>
    /// Whether the attempt runs without a record of its start, because the cluster had no space for it.
    /// </summary>
    public bool IsUncounted { get; private set; }

    /// <summary>Whether the job became a dead letter under this lock, instead of being delivered.</summary>
    public bool HasGivenUp { get; set; }

    /// <summary>The application's last call to complete or fail the attempt, or null if it has made none.</summary>
    public Task? Ending { get; private set; }

    public CancellationToken Lost => lease.Lost;

    public TimeSpan SafeFor => IsReleased ? TimeSpan.Zero : lease.SafeFor;

    public bool IsReleased => Volatile.Read(ref _isReleased) != 0;

    /// <summary>
    /// The fence for the transaction that finishes the attempt, or null if checking the job's key is enough. The fence
    /// is used in two cases. First, the lease may have expired, and then only the cluster can decide whether the lock
    /// is still held. Second, the application has obtained the fence for its own writes. The Raft group that stores the
    /// job then probably knows the fencing token already, so checking the token costs little.
    /// </summary>
    public KvFence? CommitFence => _isFenceShared || SafeFor == TimeSpan.Zero ? fence : null;

    /// <summary>
    /// Returns the fence for the application's own writes. Normally, the lock of a deleted job may stay held until its
    /// lease is revoked. After this call, the lock is instead always released as soon as the attempt finishes.
    /// </summary>
    public KvFence ShareFence()
    {
        _isFenceShared = true;
        return fence;
    }

    /// <summary>
    /// Records that the start of the attempt could not be stored. The job's key is then unchanged, so the transaction
    /// that finishes the attempt must use the fence.
    /// </summary>
    public void MarkUncounted() => IsUncounted = _isFenceShared = true;

    /// <summary>Records a call as <see cref="Ending"/>, and returns it.</summary>
    public T Track<T>(T ending) where T : Task
    {
        Ending = ending;
        return ending;
    }

    /// <exception cref="KvFencedException">The attempt has ended.</exception>
    public void ThrowIfReleased()
    {
        if (IsReleased)
            throw new KvFencedException(
                $"lock '{fence.Lock}': the attempt has already ended and released the job; nothing changed");
    }

    /// <summary>
    /// Releases the lock on the first call. If the cluster is unreachable, the lock is released when its lease expires.
    /// </summary>
    public Task ReleaseAsync(JobReleaseReason end) => Interlocked.Exchange(ref _isReleased, 1) != 0 ? Task.CompletedTask
        : release(end == JobReleaseReason.Deleted && _isFenceShared ? JobReleaseReason.Kept : end);
}
