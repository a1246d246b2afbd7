using KvStore.Client.Internal;
using KvStore.Client.Internal.Locks;
using KvStore.Client.Internal.Recipes;
using KvStore.Client.Leases;
using KvStore.Client.Locks;

namespace KvStore.Client.Recipes;

/// <summary>
/// A distributed semaphore, which limits the number of concurrent holders. Each permit is the lock of one slot, so it
/// is renewed automatically, signals its loss and has a fencing token. Thread-safe.
/// </summary>
/// <remarks>
/// <para>
/// The servers never grant more permits than there are slots. Once a slot has a new holder, the previous holder cannot
/// write with its <see cref="KvLock.Fence"/>, even if it has not noticed the loss. Waiters are served in order of
/// arrival while they can reach the cluster, but <see cref="TryAcquireAsync"/> may overtake them, and so may a caller
/// that finds more free permits than waiters.
/// </para>
/// <para>
/// All clients must use the same number of permits. Otherwise the greatest number applies. The first waiter holds one
/// claim per slot, all under the lease with which it has waited.
/// </para>
/// </remarks>
/// <example>
/// <code>
/// var semaphore = new KvSemaphore(client, "reports", permits: 3);
/// await using var permit = await semaphore.AcquireAsync();
/// await WriteReportAsync(permit.Lost);
/// await client.PutAsync("report/last", "done", new KvWriteOptions { Fence = permit.Fence });
/// </code>
/// </example>
public sealed class KvSemaphore
{
    /// <summary>The maximum number of permits of a semaphore.</summary>
    public const int PermitsMax = 100;

    private readonly IKvClient _client;
    private readonly SemaphoreSlotHints _hints;
    private readonly WaiterCount _waiters;

    /// <summary>Creates a semaphore.</summary>
    /// <param name="client">The client of the cluster that holds the semaphore.</param>
    /// <param name="name">The semaphore's name, 1 to 500 bytes without <c>/</c>. Its locks are named
    /// <c>semaphore/NAME/gate</c>, <c>semaphore/NAME/0</c>, <c>semaphore/NAME/1</c> and so on.</param>
    /// <param name="permits">The number of permits, from 1 to <see cref="PermitsMax"/>.</param>
    /// <exception cref="KvInvalidArgumentException">An argument is outside its limits.</exception>
    public KvSemaphore(IKvClient client, string name, int permits)
    {
        ArgumentNullException.ThrowIfNull(client);
        if (permits is < 1 or > PermitsMax)
            throw new KvInvalidArgumentException(
                $"The number of permits is {permits}; it must be from 1 to {PermitsMax}.");
        _client = client;
        Name = RecipeNames.Part(name, "semaphore name");
        Permits = permits;
        _hints = new SemaphoreSlotHints(permits);
        _waiters = new WaiterCount(GateName);
    }

    /// <summary>The semaphore's name.</summary>
    public string Name { get; }

    /// <summary>The maximum number of concurrent holders.</summary>
    public int Permits { get; }

    /// <summary>
    /// Waits for a permit. The permit is returned when it is released or disposed, or when its lease expires.
    /// </summary>
    /// <param name="options">The options, or null for the defaults.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <exception cref="KvTimeoutException">No permit became available within
    /// <see cref="KvLockOptions.Wait"/>.</exception>
    /// <exception cref="KvUnavailableException">No node responded within
    /// <see cref="KvClientOptions.Timeout"/>.</exception>
    /// <exception cref="KvInvalidArgumentException">An argument is outside its limits.</exception>
    public async Task<KvLock> AcquireAsync(KvLockOptions? options = null, CancellationToken cancellationToken = default)
    {
        options ??= new();
        var acquisition = new LockAcquisition(Connection, GateName, options, options.Wait, cancellationToken);
        return await acquisition.RunAsync(() => WaitForPermitAsync(acquisition, cancellationToken))
            .ConfigureAwait(false)
            ?? throw new KvTimeoutException($"acquire a permit of semaphore '{Name}': none became available within "
                + FailureTranslation.Seconds(options.Wait ?? default));
    }

    /// <summary>Takes a permit if one is available, without waiting.</summary>
    /// <returns>The permit, or null if none is available.</returns>
    /// <exception cref="KvTimeoutException">The permit's lease kept expiring before it could be returned.</exception>
    /// <exception cref="KvUnavailableException">No node responded before the timeout.</exception>
    /// <exception cref="KvInvalidArgumentException">An argument is outside its limits.</exception>
    public async Task<KvLock?> TryAcquireAsync(KvLockOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        var acquisition =
            new LockAcquisition(Connection, GateName, options ?? new(), wait: TimeSpan.Zero, cancellationToken);
        return await acquisition.RunAsync(() => TryFreeSlotsAsync(acquisition, cancellationToken))
            .ConfigureAwait(false);
    }

    /// <summary>
    /// Counts the permits that are held. The slots are read separately, so the count is not a snapshot.
    /// </summary>
    /// <exception cref="KvUnavailableException">No node responded before the timeout.</exception>
    public async Task<int> CountHeldAsync(CancellationToken cancellationToken = default)
    {
        var slots = Enumerable.Range(0, Permits).Select(slot => IsFreeAsync(slot, cancellationToken));
        return (await Task.WhenAll(slots).ConfigureAwait(false)).Count(isFree => !isFree);
    }

    private KvClient Connection => field ??= ClientConnection.OfLocks(_client);

    private string GateName => $"semaphore/{Name}/gate";

    private string SlotName(int slot) => $"semaphore/{Name}/{slot}";

    private async Task<bool> IsFreeAsync(int slot, CancellationToken cancellationToken) =>
        await Connection.Locks.DescribeAsync(SlotName(slot), 1, cancellationToken).ConfigureAwait(false)
            is { Holder: null };

    /// <summary>
    /// Whether there are more free permits than waiters. A new caller can then take a permit without depriving a
    /// waiter, so it does not join the waiters' queue. This shortcut must be allowed even while the queue is not empty.
    /// The queue serves only one caller at a time, so under load it would never drain if every new caller had to join
    /// it.
    /// </summary>
    private async Task<bool> HasSparePermitAsync(CancellationToken cancellationToken)
    {
        var waiters = await _waiters.ReadAsync(Connection, cancellationToken).ConfigureAwait(false);
        return waiters == 0 || (waiters < Permits
            && Permits - await CountHeldAsync(cancellationToken).ConfigureAwait(false) > waiters);
    }

    private async Task<KvLock?> WaitForPermitAsync(LockAcquisition acquisition, CancellationToken cancellationToken)
    {
        if (await HasSparePermitAsync(cancellationToken).ConfigureAwait(false)
            && await TryFreeSlotsAsync(acquisition, cancellationToken).ConfigureAwait(false) is { } spare)
            return spare;

        // Waiters queue on one extra lock, the gate, and only the gate's holder waits for the slots' locks. The gate
        // affects only the order of the waiters, and never the number of permits.
        var waiting = await acquisition.GrantAsync(GateName).ConfigureAwait(false);
        var gate = await acquisition.ClaimAsync(waiting, GateName, cancellationToken).ConfigureAwait(false);
        if (gate is null) return null;
        if (await TryFreeSlotsAsync(acquisition, cancellationToken).ConfigureAwait(false) is { } free) return free;

        // The permit's own lease is granted before the wait, which shortens the time for which its slot is unused.
        var holding = await acquisition.GrantAsync(GateName).ConfigureAwait(false);
        var (slot, granted) = await WaitForAnySlotAsync(acquisition, waiting, cancellationToken).ConfigureAwait(false);
        if (granted is null) return null;

        var permit = await acquisition.HandOverAsync(granted, holding).ConfigureAwait(false);
        if (permit is not null) _hints.Granted(slot, permit);
        return permit;
    }

    private async Task<KvLock?> TryFreeSlotsAsync(LockAcquisition acquisition, CancellationToken cancellationToken)
    {
        var tried = new bool[Permits];
        KvLock? permit = null;
        for (var i = 0; i < Permits && permit is null; i++)
        {
            var (slot, wasReleased) = _hints.Pick(tried);
            try
            {
                if (wasReleased || await IsFreeAsync(slot, cancellationToken).ConfigureAwait(false))
                    permit = await acquisition.TryClaimAsync(SlotName(slot)).ConfigureAwait(false);
            }
            finally
            {
                _hints.Tried(slot, permit);
            }
        }
        return permit;
    }

    /// <summary>Claims all slots, and returns the first that is granted. The claims end with the lease.</summary>
    private async Task<(int Slot, KvLock? Granted)> WaitForAnySlotAsync(LockAcquisition acquisition, KvLease lease,
        CancellationToken cancellationToken)
    {
        using var enough = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var claims = Enumerable.Range(0, Permits)
            .Select(slot => acquisition.ClaimAsync(lease, SlotName(slot), enough.Token)).ToList();
        var pending = claims.ToList();

        Task<KvLock?> first;
        do
        {
            first = await Task.WhenAny(pending).ConfigureAwait(false);
            pending.Remove(first);
        }
        while (first is not { IsCompletedSuccessfully: true, Result: not null } && pending.Count > 0);

        await enough.CancelAsync().ConfigureAwait(false);
        await ((Task)Task.WhenAll(claims)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return (claims.IndexOf(first), await first.ConfigureAwait(false));
    }
}
