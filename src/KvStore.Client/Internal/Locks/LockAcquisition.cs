using KvStore.Client.Internal.Recipes;
using KvStore.Client.Leases;
using KvStore.Client.Locks;

namespace KvStore.Client.Internal.Locks;

/// <summary>
/// One call that acquires a lock, and the owner of its retries and leases. An attempt grants leases and makes claims
/// with them. Afterwards, every lease is revoked except that of the returned lock, which ends all other claims.
/// </summary>
/// <param name="client">The client.</param>
/// <param name="name">The lock's name without the client's prefix. Of several locks, it is the one to report.</param>
/// <param name="options">The options of all claims. Their <see cref="KvLockOptions.Wait"/> is ignored.</param>
/// <param name="wait">The longest wait of all attempts together, or null for no limit.</param>
/// <param name="cancellationToken">Cancels the acquisition.</param>
internal sealed class LockAcquisition(KvClient client, string name, KvLockOptions options, TimeSpan? wait,
    CancellationToken cancellationToken)
{
    /// <summary>Stops the retries of a caller whose calls take longer than its TTL, once its wait is over.</summary>
    public const int LossesMax = 3;

    private readonly LockCalls _calls = new(client);
    private readonly RecipeEnvironment _environment = new(client);
    private readonly long _started = client.Options.TimeProvider.GetTimestamp();

    /// <summary>The leases of the current attempt.</summary>
    private readonly List<KvLease> _leases = [];
    private LockNamespace _names;

    /// <summary>The namespace of the locks, or null to read the client's before and after each attempt.</summary>
    public LockNamespace? FixedNames { get; init; }

    private TimeSpan? WaitLeft
    {
        get
        {
            var left = wait - client.Options.TimeProvider.GetElapsedTime(_started);
            return left < TimeSpan.Zero ? TimeSpan.Zero : left;
        }
    }

    public static KvTimeoutException TooManyLosses(string name) => new(
        $"acquire lock '{name}': its lease expired {LossesMax} times before the lock could be returned, because the "
        + "cluster or this process is too slow. Use a longer TTL.");

    /// <summary>Repeats an attempt until it has a lock that is not lost, or until the wait is over.</summary>
    /// <param name="attempt">Makes claims through this object, and returns the lock to keep, or null.</param>
    /// <returns>The lock, or null if it had another holder until the end of the wait.</returns>
    public async Task<KvLock?> RunAsync(Func<Task<KvLock?>> attempt)
    {
        for (var losses = 1; ; losses++)
        {
            var (held, isLost) = await RunOnceAsync(attempt).ConfigureAwait(false);
            if (!isLost) return held;
            if (losses >= LossesMax && WaitLeft == TimeSpan.Zero) throw TooManyLosses(name);
        }
    }

    /// <summary>Makes one attempt, for a caller that decides by itself whether to try again.</summary>
    /// <returns>The lock, or else whether the attempt has lost its claims and should be repeated.</returns>
    public async Task<(KvLock? Held, bool IsLost)> RunOnceAsync(Func<Task<KvLock?>> attempt)
    {
        _names = await ReadNamesAsync().ConfigureAwait(false);
        _leases.Clear();

        KvLock? held = null;
        try
        {
            var granted = await attempt().ConfigureAwait(false);
            if (granted is null && WaitLeft == TimeSpan.Zero) return (null, IsLost: false);
            if (granted is not null && await TryKeepAsync(granted).ConfigureAwait(false))
            {
                held = granted;
                return (held, IsLost: false);
            }
        }
        catch (Exception e) when (e is KvLeaseNotFoundException or OperationCanceledException
            && !cancellationToken.IsCancellationRequested)
        {
            // A lease expired while the caller was waiting in a queue, for example because the cluster was unreachable.
            // A retry uses a new lease and joins the end of the queue.
            Log.LeaseLeft(_environment.Log, _names.FullName(name), e.Message);
        }
        finally
        {
            if (held is null) await GiveUpLeasesAsync(except: null).ConfigureAwait(false);
        }

        // A lease that has survived its disposal could outlast a limited wait, and a retry would mistake it for another
        // holder. The call therefore fails unless the revocation is confirmed.
        if (wait is not null)
            await Task.WhenAll(_leases.Select(lease => client.Leases.RevokeIfThereAsync(lease.Id, cancellationToken)))
                .ConfigureAwait(false);
        return (null, IsLost: true);
    }

    /// <summary>Waits for the acquisition's own lock, which is the whole attempt of most callers.</summary>
    public async Task<KvLock?> ClaimAsync() =>
        await ClaimAsync(await GrantAsync(name).ConfigureAwait(false), name, cancellationToken).ConfigureAwait(false);

    /// <summary>Grants a lease for the current attempt, in the group that owns the lock.</summary>
    public async Task<KvLease> GrantAsync(string lockName)
    {
        var fullName = _names.FullName(lockName);
        LockCalls.Check(fullName, options.Value);

        var lease = await client.Leases.GrantAsync(options.TimeToLive, LockCalls.Near(fullName), cancellationToken)
            .ConfigureAwait(false);
        _leases.Add(lease);
        return lease;
    }

    /// <summary>Waits for a lock until the acquisition's wait is over. Several claims may run concurrently.</summary>
    /// <returns>The lock, or null. The claim then stays queued until its lease is revoked.</returns>
    public Task<KvLock?> ClaimAsync(KvLease lease, string lockName, CancellationToken stop) =>
        ClaimAsync(lease, lockName, WaitLeft, stop);

    /// <summary>
    /// Acquires a lock if it is free. A refused lease is revoked at once, because a delayed copy of its request could
    /// still acquire the lock.
    /// </summary>
    public async Task<KvLock?> TryClaimAsync(string lockName)
    {
        var lease = await GrantAsync(lockName).ConfigureAwait(false);
        var granted = await ClaimAsync(lease, lockName, TimeSpan.Zero, cancellationToken).ConfigureAwait(false);

        if (granted is null) await _environment.GiveUpLeaseAsync(lease, lockName).ConfigureAwait(false);
        return granted;
    }

    /// <summary>
    /// Passes a lock to a lease without claims, and revokes its present lease. That ends all other claims of the
    /// present lease, whereas a withdrawn claim could be queued again by a delayed request.
    /// </summary>
    /// <returns>The lock with a new token, or null if another lease was ahead in its queue.</returns>
    public async Task<KvLock?> HandOverAsync(KvLock granted, KvLease successor)
    {
        await _calls.JoinQueueAsync(granted.Fence.Lock, successor.Id, options.Value, cancellationToken)
            .ConfigureAwait(false);

        // The disposal of a lost lease would not report a failure.
        granted.Lost.ThrowIfCancellationRequested();
        await granted.Lease.DisposeAsync().ConfigureAwait(false);

        return await ClaimAsync(successor, granted.Name, TimeSpan.Zero, cancellationToken).ConfigureAwait(false);
    }

    private async Task<KvLock?> ClaimAsync(KvLease lease, string lockName, TimeSpan? limit, CancellationToken stop)
    {
        var fullName = _names.FullName(lockName);
        using var until = CancellationTokenSource.CreateLinkedTokenSource(stop, lease.Lost);
        var token =
            await _calls.AcquireAsync(fullName, lease.Id, options.Value, limit, until.Token).ConfigureAwait(false);

        return token == 0 ? null
            : new KvLock(new AcquiredLock(client, _calls, lease), lockName, new KvFence(fullName, token));
    }

    /// <summary>Ends the attempt's other claims, and returns whether the lock is still valid after that.</summary>
    private async Task<bool> TryKeepAsync(KvLock granted)
    {
        await GiveUpLeasesAsync(except: granted.Lease).ConfigureAwait(false);

        // During the wait, the keyspace may have been created again with another lock scope. If the process was paused,
        // the next waiter may already hold the lock.
        if (await ReadNamesAsync().ConfigureAwait(false) != _names || granted.SafeFor == TimeSpan.Zero) return false;

        if (options.Renewal == KvLockRenewal.None) granted.Lease.StopRenewal();
        return true;
    }

    private Task GiveUpLeasesAsync(KvLease? except) => Task.WhenAll(_leases.Where(lease => lease != except)
        .Select(lease => _environment.GiveUpLeaseAsync(lease, _names.FullName(name))));

    private async ValueTask<LockNamespace> ReadNamesAsync() =>
        FixedNames ?? await client.LockNames.ResolveAsync(client, name, cancellationToken).ConfigureAwait(false);
}
