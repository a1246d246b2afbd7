using KvStore.Client.Internal.Locks;
using KvStore.Client.Internal.Recipes;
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
/// claim and one lease per slot.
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
    private readonly TimeProvider _time;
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
        (_client, _time, Name, Permits) = (client, new RecipeEnvironment(client).Time,
            RecipeNames.Part(name, "semaphore name"), permits);
        _hints = new SemaphoreSlotHints(permits);
        _waiters = new WaiterCount(client, GateName, _time);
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
        var started = _time.GetTimestamp();
        if (await HasSparePermitAsync(cancellationToken).ConfigureAwait(false)
            && await TryBeforeWaitingAsync(options, started, cancellationToken).ConfigureAwait(false) is { } permit)
            return permit;
        for (var attempt = 1; ; attempt++)
        {
            List<KvLock> discarded = [];
            permit = await WaitInQueueAsync(options, started, discarded, cancellationToken).ConfigureAwait(false);
            // Releasing the gate and the other slots takes time, in which the permit can be lost.
            if (permit.SafeFor > TimeSpan.Zero) return permit;

            await AbandonAsync(permit, discarded).ConfigureAwait(false);

            // If its short revocation has failed, a discarded lock stays held, and could outlast a limited wait.
            if (options.Wait is not null)
                await Task.WhenAll(discarded.Select(
                    held => Connection.Leases.RevokeIfThereAsync(held.Lease, cancellationToken))).ConfigureAwait(false);

            if (attempt >= LockAcquisition.LossesMax && Left(options, started).Wait == TimeSpan.Zero)
                throw LockAcquisition.TooManyLosses(permit.Name);
        }
    }

    /// <summary>Takes a permit if one is available, without waiting.</summary>
    /// <returns>The permit, or null if none is available.</returns>
    /// <exception cref="KvTimeoutException">The permit's lease kept expiring before it could be returned.</exception>
    /// <exception cref="KvUnavailableException">No node responded before the timeout.</exception>
    /// <exception cref="KvInvalidArgumentException">An argument is outside its limits.</exception>
    public async Task<KvLock?> TryAcquireAsync(KvLockOptions? options = null,
        CancellationToken cancellationToken = default)
    {
        var tried = new bool[Permits];
        KvLock? permit = null;
        for (var i = 0; i < Permits && permit is null; i++)
        {
            var (slot, wasReleased) = _hints.Pick(tried);
            try
            {
                if (wasReleased || await IsFreeAsync(slot, cancellationToken).ConfigureAwait(false))
                    permit = await Connection.Locks.TryAcquireAsync(SlotName(slot), options, cancellationToken)
                        .ConfigureAwait(false);
            }
            finally
            {
                _hints.Tried(slot, permit);
            }
        }
        return permit;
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

    private KvClient Connection => ClientConnection.Of(_client);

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
        var waiters = await _waiters.ReadAsync(cancellationToken).ConfigureAwait(false);
        return waiters == 0 || (waiters < Permits
            && Permits - await CountHeldAsync(cancellationToken).ConfigureAwait(false) > waiters);
    }

    private KvLockOptions Left(KvLockOptions options, long started)
    {
        if (options.Wait is not { } whole) return options;
        var left = whole - _time.GetElapsedTime(started);
        return options with { Wait = left > TimeSpan.Zero ? left : TimeSpan.Zero };
    }

    private async Task<KvLock?> TryBeforeWaitingAsync(KvLockOptions options, long started,
        CancellationToken cancellationToken)
    {
        try
        {
            return await TryAcquireAsync(options, cancellationToken).ConfigureAwait(false);
        }
        catch (KvTimeoutException) when (Left(options, started).Wait != TimeSpan.Zero)
        {
            // The leases kept expiring, but the caller has time for further attempts.
            return null;
        }
    }

    /// <summary>Waits for a permit. Adds the gate and surplus permits to <paramref name="discarded"/>.</summary>
    private async Task<KvLock> WaitInQueueAsync(KvLockOptions options, long started, List<KvLock> discarded,
        CancellationToken cancellationToken)
    {
        // Waiters queue on one extra lock, the gate, and only the gate's holder waits for the slots' locks. If a waiter
        // loses the gate lock, only the order of the waiters is affected, and never the number of permits.
        var gate =
            await Connection.Locks.AcquireAsync(GateName, Left(options, started), cancellationToken).ConfigureAwait(false);
        try
        {
            return await TryBeforeWaitingAsync(options, started, cancellationToken).ConfigureAwait(false)
                ?? await FirstAsync(Left(options, started), discarded, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            await AbandonAsync(gate, discarded).ConfigureAwait(false);
        }
    }

    /// <summary>Waits for the locks of all slots, and keeps the first lock that is granted.</summary>
    private async Task<KvLock> FirstAsync(KvLockOptions options, List<KvLock> discarded,
        CancellationToken cancellationToken)
    {
        using var enough = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var waiting = Enumerable.Range(0, Permits).Select(async slot =>
        {
            var permit = await Connection.Locks.AcquireAsync(SlotName(slot), options, enough.Token).ConfigureAwait(false);
            _hints.Granted(slot, permit);
            return permit;
        }).ToList();
        Task<KvLock> first;
        do
        {
            first = await Task.WhenAny(waiting).ConfigureAwait(false);
            waiting.Remove(first);
        }
        while (!first.IsCompletedSuccessfully && waiting.Count > 0);
        await enough.CancelAsync().ConfigureAwait(false);
        foreach (var other in waiting)
        {
            await ((Task)other).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!other.IsCompletedSuccessfully) continue;

            var surplus = await other.ConfigureAwait(false);
            await AbandonAsync(surplus, discarded).ConfigureAwait(false);
        }
        return await first.ConfigureAwait(false);
    }

    private static Task AbandonAsync(KvLock held, List<KvLock> discarded)
    {
        discarded.Add(held);
        return held.AbandonAsync();
    }
}
