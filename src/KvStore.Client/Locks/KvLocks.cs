using System.Runtime.CompilerServices;
using KvStore.Client.Internal;
using KvStore.Client.Internal.Locks;
using KvStore.Client.Internal.Recipes;
using KvStore.Client.Leases;

namespace KvStore.Client.Locks;

/// <summary>
/// Distributed locks with fencing tokens. Each acquisition receives a token that is greater than all earlier tokens of
/// the lock. As soon as another client has acquired the lock, every range rejects writes that carry an earlier token in
/// <see cref="KvWriteOptions.Fence"/>. Thread-safe.
/// </summary>
public sealed class KvLocks : IKvLocks
{
    /// <summary>Stops the retries of a caller whose calls take longer than its TTL, once its wait is over.</summary>
    internal const int LossesMax = 3;

    private readonly KvClient _client;
    private readonly LockCalls _calls;

    internal KvLocks(KvClient client)
    {
        _client = client;
        _calls = new LockCalls(client);
    }

    /// <summary>
    /// Waits until the caller holds the lock. Waiters are served in order of arrival. By default, the lock's lease is
    /// renewed until the lock is released.
    /// </summary>
    /// <param name="name">The lock's name, 1 to 1,024 bytes of UTF-8.</param>
    /// <param name="options">The options, or null for the defaults.</param>
    /// <param name="cancellationToken">Cancels the wait and removes the caller from the queue.</param>
    /// <exception cref="KvTimeoutException">The lock was not acquired within
    /// <see cref="KvLockOptions.Wait"/>, or its lease kept expiring before it could be returned.</exception>
    /// <exception cref="KvUnavailableException">No node responded within
    /// <see cref="KvClientOptions.Timeout"/>.</exception>
    /// <exception cref="KvResourceExhaustedException">The lock already has 10,000 waiters, or there are too many
    /// locks.</exception>
    /// <exception cref="KvInvalidArgumentException">An argument is outside its limits.</exception>
    public async Task<KvLock> AcquireAsync(string name, KvLockOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        options ??= new();
        return await ClaimAsync(name, options, options.Wait, cancellationToken).ConfigureAwait(false)
            ?? throw new KvTimeoutException(
                $"acquire lock '{name}': another client still held the lock after "
                + $"{FailureTranslation.Seconds(options.Wait ?? default)}");
    }

    /// <summary>Acquires the lock if it is free, without waiting.</summary>
    /// <returns>The lock, or null if it has another holder, or if an unavailable group may still accept its previous
    /// fencing token. After a release, the call waits until the available groups have removed that token.</returns>
    /// <inheritdoc cref="AcquireAsync"/>
    public Task<KvLock?> TryAcquireAsync(string name, KvLockOptions? options = null,
        CancellationToken cancellationToken = default) =>
        ClaimAsync(name, options ?? new(), TimeSpan.Zero, cancellationToken);

    /// <summary>
    /// Returns the holder of a lock, its waiters, and the groups that must reject the previous token before the next
    /// one is issued.
    /// </summary>
    /// <param name="name">The lock's name.</param>
    /// <param name="waitingMax">The maximum number of waiters to list, from 1 to 10,000.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    /// <exception cref="KvUnavailableException">No node responded before the timeout.</exception>
    public Task<KvLockDescription> DescribeAsync(string name, int waitingMax = 100,
        CancellationToken cancellationToken = default)
    {
        LockCalls.Check(name, default);
        ArgumentOutOfRangeException.ThrowIfLessThan(waitingMax, 1);
        return ReadAsync();

        async Task<KvLockDescription> ReadAsync()
        {
            var fullName = await _client.FullLockNameAsync(name, cancellationToken).ConfigureAwait(false);
            LockCalls.Check(fullName, default);
            return await _calls.DescribeAsync(fullName, waitingMax, cancellationToken).ConfigureAwait(false)
                with { Name = name };
        }
    }

    /// <summary>
    /// Lists the locks and elections in use that the caller may read, in the order of their names. Each description
    /// has the first five waiters. A client with a prefix lists only the locks under that prefix.
    /// </summary>
    /// <exception cref="KvUnavailableException">No node responded before the timeout.</exception>
    public async IAsyncEnumerable<KvLockDescription> ListAsync(
        [EnumeratorCancellation] CancellationToken cancellationToken = default)
    {
        var names =
            LockNamespace.Of(_client, await LockNames.ScopeOfAsync(_client, cancellationToken).ConfigureAwait(false));
        var (after, more) = (_client.Prefix, true);
        while (more && after.StartsWith(_client.Prefix, StringComparison.Ordinal))
        {
            (var page, more) = await _calls.ListAsync(after, cancellationToken).ConfigureAwait(false);
            foreach (var description in page)
            {
                after = description.Name;
                if (names.RelativeName(after) is { } name) yield return description with { Name = name };
            }
        }
    }

    /// <summary>Returns a lock whose name and lease were still valid after it was granted, or null.</summary>
    internal async Task<KvLock?> ClaimAsync(string relativeName, KvLockOptions options, TimeSpan? wait,
        CancellationToken cancellationToken)
    {
        var started = _client.Options.TimeProvider.GetTimestamp();
        for (var attempt = 1; ; attempt++)
        {
            var (held, isLost) = await ClaimOnceAsync(relativeName,
                () => _client.FullLockNameAsync(relativeName, cancellationToken), options, Left, cancellationToken)
                .ConfigureAwait(false);
            if (!isLost) return held;
            if (attempt >= LossesMax && Left() == TimeSpan.Zero) throw TooManyLosses(relativeName);
        }

        TimeSpan? Left() => wait is { } whole
            ? Max(whole - _client.Options.TimeProvider.GetElapsedTime(started), TimeSpan.Zero)
            : null;
    }

    /// <summary>Tries to acquire a lock with one new lease.</summary>
    /// <returns>The lock, or else whether its name or lease has become invalid meanwhile.</returns>
    internal async Task<(KvLock? Held, bool IsLost)> ClaimOnceAsync(string relativeName,
        Func<ValueTask<string>> readFullName, KvLockOptions options, Func<TimeSpan?> waitLeft,
        CancellationToken cancellationToken)
    {
        var name = await readFullName().ConfigureAwait(false);
        LockCalls.Check(name, options.Value);
        var lease = await _client.Leases.GrantAsync(options.TimeToLive, LockCalls.Near(name), cancellationToken)
            .ConfigureAwait(false);
        KvLock? held = null;
        try
        {
            using var until = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, lease.Lost);
            var token =
                await _calls.AcquireAsync(name, lease.Id, options.Value, waitLeft(), until.Token).ConfigureAwait(false);
            if (token == 0) return (null, IsLost: false);
            // During the wait, the keyspace may have been created again with another lock scope. If the process was
            // paused, the next waiter may already hold the lock.
            if (await readFullName().ConfigureAwait(false) != name || lease.SafeFor == TimeSpan.Zero)
                return await ReportLossAsync().ConfigureAwait(false);
            if (options.Renewal == KvLockRenewal.None) lease.StopRenewal();
            held = new KvLock(new AcquiredLock(_client, _calls, lease), relativeName, new KvFence(name, token));
            return (held, IsLost: false);
        }
        catch (Exception e) when (e is KvLeaseNotFoundException or OperationCanceledException
            && !cancellationToken.IsCancellationRequested)
        {
            // The lease expired while the caller was waiting in the lock's queue, for example because the cluster was
            // unreachable. A retry uses a new lease and joins the end of the queue.
            Log.LeaseLeft(_client.Dispatcher.Log, name, e.Message);
            return await ReportLossAsync().ConfigureAwait(false);
        }
        finally
        {
            if (held is null) await GiveUpLeaseAsync(lease, name).ConfigureAwait(false);
        }

        async Task<(KvLock? Held, bool IsLost)> ReportLossAsync()
        {
            // The cluster expires a lease later than this client does, so the lock could outlast a limited wait. If the
            // revocation fails, the call fails, because a retry would mistake its own lease for another holder.
            if (waitLeft() is not null)
                await _client.Leases.RevokeIfThereAsync(lease.Id, cancellationToken).ConfigureAwait(false);

            return (null, IsLost: true);
        }
    }

    internal static KvTimeoutException TooManyLosses(string name) => new(
        $"acquire lock '{name}': its lease expired {LossesMax} times before the lock could be returned, because the "
        + "cluster or this process is too slow. Use a longer TTL.");

    /// <summary>Revokes the lease, which also releases the lock or removes the caller from the lock's queue.</summary>
    internal Task GiveUpLeaseAsync(KvLease lease, string name) =>
        new RecipeEnvironment(_client).GiveUpLeaseAsync(lease, name);

    private static TimeSpan Max(TimeSpan a, TimeSpan b) => a > b ? a : b;
}
