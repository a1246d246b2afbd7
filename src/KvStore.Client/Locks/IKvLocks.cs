namespace KvStore.Client.Locks;

/// <summary>The interface of <see cref="KvLocks"/>.</summary>
public interface IKvLocks
{
    /// <inheritdoc cref="KvLocks.AcquireAsync"/>
    Task<KvLock> AcquireAsync(string name, KvLockOptions? options = null,
        CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvLocks.TryAcquireAsync"/>
    Task<KvLock?> TryAcquireAsync(string name, KvLockOptions? options = null,
        CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvLocks.DescribeAsync"/>
    Task<KvLockDescription> DescribeAsync(string name, int waitingMax = 100,
        CancellationToken cancellationToken = default);

    /// <inheritdoc cref="KvLocks.ListAsync"/>
    IAsyncEnumerable<KvLockDescription> ListAsync(CancellationToken cancellationToken = default) =>
        throw new NotSupportedException($"{GetType().Name} does not implement {nameof(ListAsync)}.");
}
