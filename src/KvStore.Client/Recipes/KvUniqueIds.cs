using System.Globalization;
using KvStore.Client.Internal;
using KvStore.Client.Internal.Recipes;
using KvStore.Client.Locks;

namespace KvStore.Client.Recipes;

/// <summary>
/// Generates cluster-wide unique ids that sort roughly by time. An id is a positive 64-bit integer with 41 bits of
/// milliseconds since 2025, 10 bits of worker number and 12 bits of counter. Most ids are generated without contacting
/// the cluster. Thread-safe.
/// </summary>
/// <remarks>
/// <para>
/// No id is issued twice, even if clocks jump, a process pauses, a lease is lost or everything restarts. Each worker
/// number is a lock, so only one generator holds it at a time. Before a generator uses a span of timestamps, it
/// reserves the span with a fenced write, after all earlier reservations of that number. When the lock is
/// <see cref="KvLock.Lost"/>, the generator stops using the number, and the next call acquires another.
/// </para>
/// <para>
/// The ids of one generator increase. Ids of different generators are ordered only as well as their clocks agree. If a
/// clock was ahead, later holders of that worker number stay ahead until real time catches up.
/// </para>
/// <para>At most 1,024 generators can run concurrently, and each can sustain 4,096,000 ids per second.</para>
/// </remarks>
/// <example>
/// <code>
/// await using var ids = new KvUniqueIds(client, "orders");
/// var id = await ids.NextAsync();
/// await client.PutAsync($"order/{id}", "3 apples");
/// </code>
/// </example>
public sealed class KvUniqueIds : IAsyncDisposable
{
    /// <summary>The maximum number of concurrent generators.</summary>
    public const int WorkersMax = 1 << UniqueIdSequence.WorkerBits;

    /// <summary>
    /// The length of a timestamp reservation. Each reservation costs one write, and up to this many timestamps remain
    /// unused when a worker number changes its owner.
    /// </summary>
    private const long ReservedMilliseconds = 10_000;

    /// <summary>
    /// How long to wait for a released worker number to become available before another number is tried.
    /// </summary>
    private static readonly TimeSpan RemovalWait = TimeSpan.FromSeconds(5);

    /// <summary>The time from which the timestamps in ids are counted.</summary>
    public static readonly DateTimeOffset Epoch = new(2025, 1, 1, 0, 0, 0, TimeSpan.Zero);

    private readonly IKvClient _client;
    private readonly RecipeEnvironment _environment;
    private readonly TimeProvider _time;
    private readonly KvLockOptions _lockOptions;
    private readonly int _workers;
    private readonly CallSerializer _reserving = new();
    private readonly Lock _gate = new();
    /// <summary>Guarded by <see cref="_gate"/>.</summary>
    private readonly UniqueIdSequence _clock = new();
    /// <summary>
    /// The lock on the worker number. It is replaced only while <see cref="_reserving"/> is held, and is guarded by
    /// <see cref="_gate"/>.
    /// </summary>
    private KvLock? _held;
    /// <summary>The lease of the previous worker number, which stays held if its revocation has failed.</summary>
    private KvLeaseId _previousLease;
    private int _worker;
    private bool _disposed;

    /// <summary>Creates a generator.</summary>
    /// <param name="client">The client whose default keyspace holds the reservations.</param>
    /// <param name="name">The name within which ids are unique, 1 to 500 bytes without <c>/</c>. The keys and locks are
    /// named <c>ids/NAME/WORKER</c>.</param>
    /// <param name="workers">The maximum number of concurrent generators, from 1 to <see cref="WorkersMax"/>.</param>
    /// <param name="options">The options of the worker number's lock, or null for the defaults.</param>
    /// <exception cref="KvInvalidArgumentException">An argument is outside its limits.</exception>
    public KvUniqueIds(IKvClient client, string name, int workers = WorkersMax, KvLockOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(client);
        _environment = new RecipeEnvironment(client);
        if (workers is < 1 or > WorkersMax)
            throw new KvInvalidArgumentException(
                $"The number of workers is {workers}; it must be from 1 to {WorkersMax}.");
        (_client, _time, _workers, _lockOptions, Name) = (client, _environment.Time, workers,
            options ?? new(), RecipeNames.Part(name, "generator name"));
    }

    /// <summary>The name within which the ids are unique.</summary>
    public string Name { get; }

    /// <summary>
    /// Returns an id that is greater than all earlier ids of this generator. It contacts the cluster on the first call,
    /// after every 10 s of use, and after losing its worker number.
    /// </summary>
    /// <exception cref="KvResourceExhaustedException">All worker numbers are in use, or the 41-bit timestamps are
    /// exhausted.</exception>
    /// <exception cref="KvTimeoutException">The lease of the worker number kept expiring.</exception>
    /// <exception cref="KvUnavailableException">No node responded before the timeout.</exception>
    /// <exception cref="KvPreconditionFailedException">The worker's key contains a value that no generator
    /// wrote.</exception>
    public async ValueTask<long> NextAsync(CancellationToken cancellationToken = default) =>
        TryNext(out var id) ? id : await ReserveAndNextAsync(cancellationToken).ConfigureAwait(false);

    /// <summary>Returns the time at which an id was generated, by its generator's clock.</summary>
    public static DateTimeOffset TimeOf(long id) =>
        Epoch.AddMilliseconds(id >> (UniqueIdSequence.WorkerBits + UniqueIdSequence.CounterBits));

    /// <summary>Returns the worker number of an id.</summary>
    public static int WorkerOf(long id) => (int)(id >> UniqueIdSequence.CounterBits) & (WorkersMax - 1);

    /// <summary>Releases the worker number. The rest of its reserved timestamps remains unused.</summary>
    public ValueTask DisposeAsync() => new(_reserving.CloseAsync(() =>
    {
        lock (_gate) _disposed = true;
        return ReleaseLockAsync();
    }));

    private Task<long> ReserveAndNextAsync(CancellationToken cancellationToken) => _reserving.RunAsync(async () =>
    {
        long id;
        while (!TryNext(out id)) await ReserveAsync(cancellationToken).ConfigureAwait(false);
        return id;
    }, cancellationToken);

    private bool TryNext(out long id)
    {
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_disposed, this);
            id = 0;
            return _held is not null && _held.SafeFor > TimeSpan.Zero && _clock.TryNext(NowMilliseconds, out id);
        }
    }

    private async Task ReserveAsync(CancellationToken cancellationToken)
    {
        if (_held is null || _held.SafeFor == TimeSpan.Zero)
            await TakeWorkerAsync(cancellationToken).ConfigureAwait(false);
        var key = NameOf(_worker);
        var stored = await _client.GetAsync(key, cancellationToken: cancellationToken).ConfigureAwait(false);
        // The new reservation starts after the stored reservation, even if this generator has not used all of it, so
        // the reservations of a worker number never overlap.
        var start = Math.Max(EndOf(stored), NowMilliseconds);
        var end = start + ReservedMilliseconds;
        if (end > UniqueIdSequence.MillisecondsEnd)
            throw new KvResourceExhaustedException(
                $"The timestamps of '{Name}' are exhausted: the clock or the reservation of worker {_worker} is "
                + $"beyond {TimeOf(long.MaxValue):u}.");
        try
        {
            var expected = stored is { } there ? KvExpectation.ModRevision(there.ModRevision) : KvExpectation.Absent;
            var reserved =
                await _client.CompareAndSwapAsync(key, expected, end.ToString(CultureInfo.InvariantCulture),
                    new KvWriteOptions { Fence = _held!.Fence }, cancellationToken).ConfigureAwait(false);
            if (reserved.Swapped) lock (_gate) _clock.Reserve(_worker, start, end);
        }
        catch (KvFencedException e)
        {
            Log.RecipeRetry(_environment.Log, key, e.Message);
            await ReleaseLockAsync().ConfigureAwait(false);
        }
    }

    private async Task TakeWorkerAsync(CancellationToken cancellationToken)
    {
        await ReleaseLockAsync().ConfigureAwait(false);

        var connection = ClientConnection.OfLocks(_client);
        var (others, first) = (_workers - 1, Ambient.Random.Next(_workers));
        for (var i = 0; i < _workers; i++)
        {
            // The generator's previous worker number is tried last.
            var worker = i == others ? _worker : (_worker + 1 + ((first + i) % others)) % _workers;
            var name = NameOf(worker);
            var number = await connection.Locks.DescribeAsync(name, 1, cancellationToken).ConfigureAwait(false);
            var isOwn = number.Holder?.Lease == _previousLease;
            if (isOwn)
                await connection.Leases.RevokeIfThereAsync(_previousLease, cancellationToken).ConfigureAwait(false);
            else if (number.Holder is not null) continue;

            // A number that was just lost or released becomes available once all groups reject the previous holder's
            // fencing token.
            var wait = isOwn || number.PendingGroups.Count > 0 ? RemovalWait : TimeSpan.Zero;
            var held = await connection.Locks.ClaimAsync(name, _lockOptions, wait, cancellationToken)
                .ConfigureAwait(false);
            if (held is null) continue;

            // Discard the timestamps that were reserved for the previous worker number.
            lock (_gate)
            {
                _clock.Reserve(worker, 0, 0);
                (_held, _worker) = (held, worker);
            }
            return;
        }

        throw new KvResourceExhaustedException($"All {_workers} worker numbers of '{Name}' are in use.");
    }

    private async Task ReleaseLockAsync()
    {
        if (_held is not { } held) return;

        lock (_gate) _held = null;
        _previousLease = held.Lease.Id;
        await held.AbandonAsync().ConfigureAwait(false);
    }

    private string NameOf(int worker) => string.Create(CultureInfo.InvariantCulture, $"ids/{Name}/{worker}");

    private long NowMilliseconds => Math.Max(0, (_time.GetUtcNow() - Epoch).Ticks / TimeSpan.TicksPerMillisecond);

    private static long EndOf(KvEntry? stored) => stored is not { } there ? 0
        : long.TryParse(there.ValueText, NumberStyles.None, CultureInfo.InvariantCulture, out var end)
            && end <= UniqueIdSequence.MillisecondsEnd ? end
        : throw new KvPreconditionFailedException(
            $"The key '{there.KeyText}' does not contain a valid timestamp reservation.");
}
