using KvStore.Client.Internal.Locks;
using KvStore.Client.Leases;
using KvStore.Client.Locks;

namespace KvStore.Client.Internal.Recipes.Jobs;

/// <summary>
/// Acquires the locks of many jobs under one shared lease, so that each lock costs one call instead of three. New locks
/// use the same lease until <see cref="Rotate"/> retires it. A lease is revoked when its last job has finished. To save
/// a call, the lock of a deleted job may "linger" instead of being released at once: it stays held until its lease is
/// revoked, or at most until the next rotation after that lease was retired. Only one acquisition may run at a time.
/// </summary>
/// <param name="client">The client.</param>
/// <param name="scopeKey">The key of the <see cref="JobLockScope"/>.</param>
/// <param name="options">The options of all locks.</param>
/// <param name="released">Is called each time a worker releases a lock. It returns whether the lock may stay held in
/// the cluster for now.</param>
internal sealed class JobLocks(KvClient client, string scopeKey, KvLockOptions options,
    Func<JobReleaseReason, bool> released)
{
    private const int LocksPerLeaseMax = 1024;

    /// <summary>How many leases in a row may end before they hold a lock. No cancellation ends that loop.</summary>
    private const int LeaseAttemptsMax = 10;

    private readonly Lock _gate = new();
    private readonly RecipeEnvironment _environment = new(client);
    private readonly List<SharedLease> _leases = [];

    /// <summary>The lease that accepts new locks.</summary>
    private SharedLease? _open;

    public bool HasLeases
    {
        get
        {
            lock (_gate) return _leases.Count > 0;
        }
    }

    /// <summary>Whether a worker of this dispatcher holds the lock under a shared lease.</summary>
    public bool Holds(string name)
    {
        lock (_gate) return _leases.Exists(shared => shared.Held.Contains(name) && !shared.Lease.HasEnded);
    }

    /// <param name="names">Distinct lock names for which <see cref="Holds"/> is false. A name that is already held must
    /// not be passed, because the cluster would grant the lock a second time to the same lease.</param>
    /// <returns>The result for each name.</returns>
    public async Task<JobClaim[]> TryAcquireAsync(IReadOnlyList<string> names)
    {
        // The keyspace is read after the jobs were found. If it is replaced later, starting those jobs fails.
        var keyspace = await LockKeyspace.ReadAsync(client, CancellationToken.None).ConfigureAwait(false);
        if (options.Renewal == KvLockRenewal.None)
        {
            var scope = await JobLockScope.AgreeAsync(client, keyspace, scopeKey).ConfigureAwait(false);
            return await AllOrNoneAsync([.. names.Select(name => AcquireUnrenewedAsync(scope, name))])
                .ConfigureAwait(false);
        }
        for (var attempt = 1; ; attempt++)
        {
            var shared = await ReserveAsync(keyspace, names).ConfigureAwait(false);
            try
            {
                return await AllOrNoneAsync([.. names.Select(name => AcquireAsync(shared, name))])
                    .ConfigureAwait(false);
            }
            catch (KvLeaseNotFoundException e)
            {
                shared.Lease.End();
                if (attempt == LeaseAttemptsMax) throw;
                Log.RecipeRetry(_environment.Log, names[0], e.Message);
            }
        }
    }

    /// <summary>
    /// Releases a lost lock before a retry, and throws if that fails. Its lease is not revoked while other workers use
    /// it, because they may not have noticed the loss yet.
    /// </summary>
    public Task FreeForRetryAsync(JobLock lost) =>
        new LockCalls(client).ReleaseAsync(lost.Name, lost.Token, CancellationToken.None);

    /// <summary>Renews the leases now, and returns whether one of them turned out to be revoked.</summary>
    public async Task<bool> FindRevokedAsync()
    {
        List<KvLease> leases;
        lock (_gate) leases = [.. _leases.Where(shared => shared.Held.Count > 0).Select(shared => shared.Lease)];
        var hasFound = false;
        foreach (var lease in leases.Where(lease => !lease.HasEnded))
        {
            try
            {
                await client.Leases.KeepAliveAsync(lease.Id).ConfigureAwait(false);
            }
            catch (KvLeaseNotFoundException)
            {
                lease.End();
                hasFound = true;
            }
        }
        return hasFound;
    }

    /// <summary>
    /// Retires the current lease, so that later locks are acquired under a new one. Also revokes the leases that no job
    /// uses, and releases the locks of deleted jobs that older leases still hold.
    /// </summary>
    public void Rotate()
    {
        List<SharedLease> unused;
        List<(SharedLease Shared, string Name)> overdue;
        lock (_gate)
        {
            unused = _leases.FindAll(shared => shared.Held.Count == 0);
            _leases.RemoveAll(unused.Contains);
            overdue = [.. _leases.Where(shared => shared != _open && !shared.IsReleasing)
                .SelectMany(shared => shared.Lingering.Keys.Select(name => (shared, name)))];
            foreach (var (shared, _) in overdue) shared.IsReleasing = true;
            _open = null;
        }
        foreach (var shared in unused) _ = _environment.GiveUpLeaseAsync(shared.Lease, shared.FirstName);
        foreach (var locks in overdue.GroupBy(each => each.Shared, each => each.Name))
            _ = ReleaseOverdueAsync(locks.Key, locks);
    }

    private static async Task<JobClaim[]> AllOrNoneAsync(Task<JobClaim>[] acquisitions)
    {
        try
        {
            return await Task.WhenAll(acquisitions).ConfigureAwait(false);
        }
        catch
        {
            var acquired = acquisitions.Where(each => each.IsCompletedSuccessfully).Select(each => each.Result.Lock)
                .OfType<JobLock>();
            await Task.WhenAll(acquired.Select(held => held.ReleaseAsync(JobReleaseReason.Kept))).ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Does not retry a lost lock, because only the dispatcher knows whether a worker still waits.</summary>
    private async Task<JobClaim> AcquireUnrenewedAsync(LockNamespace scope, string name)
    {
        var acquisition = new LockAcquisition(client, name, options, wait: TimeSpan.Zero, CancellationToken.None)
        {
            FixedNames = scope,
        };
        var (held, isLost) = await acquisition.RunOnceAsync(acquisition.ClaimAsync).ConfigureAwait(false);

        return new(held is null ? null : new JobLock(held.Fence, held.Lease, _ => held.AbandonAsync()), isLost);
    }

    /// <summary>
    /// Reserves the lock names under the lease that accepts new locks, so that a rotation does not revoke that lease. A
    /// new lease is granted if necessary.
    /// </summary>
    private async Task<SharedLease> ReserveAsync(LockKeyspace keyspace, IReadOnlyList<string> names)
    {
        lock (_gate)
        {
            if (_open is { Acquisitions: < LocksPerLeaseMax } && _open.Keyspace == keyspace
                && _open.Lease.SafeFor > TimeSpan.Zero)
                return _open.Reserve(names);
        }
        var scope = await JobLockScope.AgreeAsync(client, keyspace, scopeKey).ConfigureAwait(false);
        LockCalls.Check(scope.FullName(names[0]), options.Value);
        var lease = await client.Leases.GrantAsync(options.TimeToLive, LockCalls.Near(scope.FullName(names[0])))
            .ConfigureAwait(false);
        lock (_gate)
        {
            _leases.Add(_open = new SharedLease(client, lease, keyspace, scope));
            return _open.Reserve(names);
        }
    }

    private async Task<JobClaim> AcquireAsync(SharedLease shared, string name)
    {
        var token = 0ul;
        try
        {
            SharedLease? previous;
            lock (_gate) previous = _leases.Find(each => each.Lingering.ContainsKey(name));
            if (previous is not null) await ReleaseLingeringAsync(previous, name).ConfigureAwait(false);
            token = await shared.Calls.AcquireAsync(shared.FullName(name), shared.Lease.Id, options.Value,
                TimeSpan.Zero, CancellationToken.None).ConfigureAwait(false);
            if (token == 0) return new(Lock: null);

            var fence = new KvFence(shared.FullName(name), token);
            return new(new JobLock(fence, shared.Lease, end => ReleaseAsync(shared, name, token, end)));
        }
        catch
        {
            // The lock may have been granted despite the error. Only revoking the lease can release it, so the lease is
            // closed to new locks.
            Close(shared);
            throw;
        }
        finally
        {
            if (token == 0) _ = ForgetAsync(shared, name);
        }
    }

    private async Task ReleaseAsync(SharedLease shared, string name, ulong token, JobReleaseReason end)
    {
        lock (_gate) shared.Lingering[name] = token;
        var lingers = end == JobReleaseReason.Deleted && released(end);
        // If the release fails, stop acquiring locks under this lease. The failed request may still be in flight, and
        // if the lease acquired the same lock again, that request could release it.
        if (!lingers && !await TryReleaseLingeringAsync(shared, name).ConfigureAwait(false)) Close(shared);

        // The locks of a lost lease are released by its revocation, which must finish before the client is disposed.
        var isLost = shared.Lease.HasEnded;
        if (isLost) Close(shared);
        var revocation = ForgetAsync(shared, name);
        if (isLost) await revocation.ConfigureAwait(false);

        if (end != JobReleaseReason.Deleted) released(end);
    }

    private async Task ReleaseOverdueAsync(SharedLease shared, IEnumerable<string> names)
    {
        foreach (var name in names)
            if (!await TryReleaseLingeringAsync(shared, name).ConfigureAwait(false)) break;
        lock (_gate) shared.IsReleasing = false;
    }

    private async Task<bool> TryReleaseLingeringAsync(SharedLease shared, string name)
    {
        try
        {
            await ReleaseLingeringAsync(shared, name).ConfigureAwait(false);
            return true;
        }
        catch (Exception e) when (e is KvException or ObjectDisposedException)
        {
            Log.RecipeRetry(_environment.Log, name, e.Message);
            return false;
        }
    }

    private async Task ReleaseLingeringAsync(SharedLease shared, string name)
    {
        ulong token;
        lock (_gate)
        {
            if (!shared.Lingering.TryGetValue(name, out token) || !_leases.Contains(shared)) return;
        }
        if (!shared.Lease.HasEnded && !_environment.IsClosed)
            await shared.Calls.ReleaseAsync(shared.FullName(name), token, CancellationToken.None).ConfigureAwait(false);
        lock (_gate) shared.Lingering.Remove(name);
    }

    private void Close(SharedLease shared)
    {
        lock (_gate)
        {
            if (_open == shared) _open = null;
        }
    }

    /// <summary>Forgets a lock at once, and then revokes its lease if that is retired and has no other lock.</summary>
    private Task ForgetAsync(SharedLease shared, string name)
    {
        lock (_gate)
        {
            shared.Held.Remove(name);
            if (shared == _open || shared.Held.Count > 0 || !_leases.Remove(shared)) return Task.CompletedTask;
        }
        return _environment.GiveUpLeaseAsync(shared.Lease, shared.FirstName);
    }

    /// <summary>A lease and its locks. The lock of the enclosing class guards the mutable members.</summary>
    private sealed class SharedLease(KvClient client, KvLease lease, LockKeyspace keyspace, LockNamespace scope)
    {
        public KvLease Lease => lease;

        public LockKeyspace Keyspace => keyspace;

        public LockCalls Calls { get; } = new(client);

        /// <summary>The locks that are being acquired, held for a worker, or being released.</summary>
        public HashSet<string> Held { get; } = [];

        /// <summary>
        /// The fencing tokens of the locks that no worker needs any more but that have not been released yet, by lock
        /// name.
        /// </summary>
        public Dictionary<string, ulong> Lingering { get; } = [];

        public int Acquisitions { get; private set; }

        public bool IsReleasing { get; set; }

        /// <summary>The name of the first lock, which identifies the lease in log messages.</summary>
        public string FirstName { get; private set; } = "";

        public string FullName(string name) => scope.FullName(name);

        public SharedLease Reserve(IReadOnlyList<string> names)
        {
            if (Acquisitions == 0) FirstName = names[0];
            Acquisitions += names.Count;
            Held.UnionWith(names);
            return this;
        }
    }
}
