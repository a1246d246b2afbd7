using System.ComponentModel;
using KvStore.Client.Elections;
using KvStore.Client.Leases;
using KvStore.Client.Locks;
using KvStore.Client.Recipes;
using KvStore.Client.Transactions;

namespace KvStore.Client;

/// <summary>
/// Overloads for transactions, leases, locks, elections and recipes that take the cancellation token directly after the
/// required arguments.
/// </summary>
public static class KvCoordinationExtensions
{
    /// <inheritdoc cref="KvTransaction.CommitAsync"/>
    public static ValueTask<KvTransactionResult> CommitAsync(this KvTransaction transaction,
        CancellationToken cancellationToken) => transaction.CommitAsync(null, cancellationToken);

    // C# 12, the default for .NET 8, recognizes params only on arrays. Newer versions bind to the instance methods.

    /// <inheritdoc cref="KvTransaction.When"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public static KvTransaction When(this KvTransaction transaction, params KvCompare[] compares) =>
        transaction.When(compares);

    /// <inheritdoc cref="KvTransaction.Then"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public static KvTransaction Then(this KvTransaction transaction, params KvOperation[] operations) =>
        transaction.Then(operations);

    /// <inheritdoc cref="KvTransaction.Else"/>
    [EditorBrowsable(EditorBrowsableState.Never)]
    public static KvTransaction Else(this KvTransaction transaction, params KvOperation[] operations) =>
        transaction.Else(operations);

    /// <inheritdoc cref="KvLeases.GrantAsync"/>
    public static Task<KvLease> GrantAsync(this IKvLeases leases, TimeSpan timeToLive,
        CancellationToken cancellationToken) => leases.GrantAsync(timeToLive, null, cancellationToken);

    /// <inheritdoc cref="KvLeases.GrantUnattendedAsync"/>
    public static Task<KvLeaseId> GrantUnattendedAsync(this IKvLeases leases, TimeSpan timeToLive,
        CancellationToken cancellationToken) => leases.GrantUnattendedAsync(timeToLive, null, cancellationToken);

    /// <inheritdoc cref="KvLeases.TimeToLiveAsync"/>
    public static Task<KvLeaseStatus> TimeToLiveAsync(this IKvLeases leases, KvLeaseId lease,
        CancellationToken cancellationToken) => leases.TimeToLiveAsync(lease, KvLeaseContent.Times, cancellationToken);

    /// <inheritdoc cref="KvLocks.AcquireAsync"/>
    public static Task<KvLock> AcquireAsync(this IKvLocks locks, string name, CancellationToken cancellationToken) =>
        locks.AcquireAsync(name, null, cancellationToken);

    /// <inheritdoc cref="KvLocks.TryAcquireAsync"/>
    public static Task<KvLock?> TryAcquireAsync(this IKvLocks locks, string name,
        CancellationToken cancellationToken) => locks.TryAcquireAsync(name, null, cancellationToken);

    /// <summary>Returns the holder of a lock and its waiters.</summary>
    /// <inheritdoc cref="KvLocks.DescribeAsync"/>
    public static Task<KvLockDescription> DescribeAsync(this IKvLocks locks, string name,
        CancellationToken cancellationToken) => locks.DescribeAsync(name, cancellationToken: cancellationToken);

    /// <inheritdoc cref="KvElections.CampaignAsync"/>
    public static Task<KvLeadership> CampaignAsync(this IKvElections elections, string name, KvBytes value,
        CancellationToken cancellationToken) => elections.CampaignAsync(name, value, null, cancellationToken);

    /// <inheritdoc cref="KvSemaphore.AcquireAsync"/>
    public static Task<KvLock> AcquireAsync(this KvSemaphore semaphore, CancellationToken cancellationToken) =>
        semaphore.AcquireAsync(null, cancellationToken);

    /// <inheritdoc cref="KvSemaphore.TryAcquireAsync"/>
    public static Task<KvLock?> TryAcquireAsync(this KvSemaphore semaphore, CancellationToken cancellationToken) =>
        semaphore.TryAcquireAsync(null, cancellationToken);

    /// <inheritdoc cref="KvWorkQueue.TakeAsync"/>
    public static Task<KvWorkItem> TakeAsync(this KvWorkQueue queue, CancellationToken cancellationToken) =>
        queue.TakeAsync(null, cancellationToken);

    /// <inheritdoc cref="KvWorkQueue.TryTakeAsync"/>
    public static Task<KvWorkItem?> TryTakeAsync(this KvWorkQueue queue, CancellationToken cancellationToken) =>
        queue.TryTakeAsync(null, cancellationToken);

    /// <inheritdoc cref="KvRateLimiter.AcquireAsync"/>
    public static Task AcquireAsync(this KvRateLimiter limiter, CancellationToken cancellationToken) =>
        limiter.AcquireAsync(1, cancellationToken);

    /// <inheritdoc cref="KvRateLimiter.TryAcquireAsync"/>
    public static Task<KvRateLimit> TryAcquireAsync(this KvRateLimiter limiter, CancellationToken cancellationToken) =>
        limiter.TryAcquireAsync(1, cancellationToken);
}
