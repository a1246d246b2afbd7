using KvStore.Client.Internal.Recipes;
using KvStore.Client.Leases;
using KvStore.Client.Transactions;

namespace KvStore.Client.Recipes;

/// <summary>
/// A cluster-wide rate limiter with fixed windows. Each window is a lease that is never renewed, so the cluster
/// measures its length and client clocks have no effect. Thread-safe.
/// </summary>
/// <remarks>
/// <para>
/// At most <see cref="Permits"/> permits are granted per window, each exactly once. The first request opens a window,
/// and windows start at least <see cref="Window"/> apart. The long-term rate is therefore at most <see cref="Permits"/>
/// per <see cref="Window"/>. An arbitrary interval of that length can contain twice as many permits, or three times as
/// many if a client paused for a whole window while opening one. A window never closes early, and can close up to an
/// election timeout late after a leader change.
/// </para>
/// <para>
/// Within a window, a grant is one atomic update (<see cref="KvUpdate"/>), so requests do not conflict. Waiters are not
/// served in any particular order. The key expires with its window, so an unused limiter leaves nothing behind.
/// </para>
/// </remarks>
/// <example>
/// <code>
/// var limiter = new KvRateLimiter(client, "sms", permits: 100, window: TimeSpan.FromMinutes(1));
/// var limit = await limiter.TryAcquireAsync();
/// if (!limit.Granted) Console.WriteLine($"again in {limit.RetryAfter}");
/// </code>
/// </example>
public sealed class KvRateLimiter
{
    private readonly IKvClient _client;
    private readonly RecipeEnvironment _environment;
    private readonly string _key;
    /// <summary>Lets one caller at a time open a window, because each attempt creates a lease.</summary>
    private readonly CallSerializer _opening = new();
    /// <summary>
    /// The number of finished attempts to open a window. It changes only within a call that <c>_opening</c> runs.
    /// </summary>
    private volatile int _openings;
    /// <summary>The state that was last seen, which saves a read before each grant. It may be stale.</summary>
    private volatile RateLimitWindow? _seen;

    /// <summary>Creates a rate limiter. All clients must use the same settings for the same name.</summary>
    /// <param name="client">The client whose default keyspace holds the state.</param>
    /// <param name="name">The limiter's name, 1 to 500 bytes without <c>/</c>. The key is <c>limits/NAME</c>.</param>
    /// <param name="permits">The number of permits per window, at least 1.</param>
    /// <param name="window">The length of a window, from <see cref="KvLeases.TimeToLiveMin"/> to
    /// <see cref="KvLeases.TimeToLiveMax"/>.</param>
    /// <exception cref="KvInvalidArgumentException">An argument is outside its limits.</exception>
    public KvRateLimiter(IKvClient client, string name, int permits, TimeSpan window)
    {
        ArgumentNullException.ThrowIfNull(client);
        _environment = new RecipeEnvironment(client);
        if (permits < 1)
            throw new KvInvalidArgumentException($"A rate limiter needs at least 1 permit, but {permits} were given.");
        if (window < KvLeases.TimeToLiveMin || window > KvLeases.TimeToLiveMax)
            throw new KvInvalidArgumentException(
                $"The window is {window}; it must be from {KvLeases.TimeToLiveMin} to {KvLeases.TimeToLiveMax}.");
        (_client, Name, Permits, Window) = (client, RecipeNames.Part(name, "rate limiter name"), permits, window);
        _key = $"limits/{name}";
    }

    /// <summary>The limiter's name.</summary>
    public string Name { get; }

    /// <summary>The number of permits per window.</summary>
    public int Permits { get; }

    /// <summary>A window's length.</summary>
    public TimeSpan Window { get; }

    /// <summary>Takes permits if the current window has enough of them, without waiting.</summary>
    /// <param name="permits">The number of permits, from 1 to <see cref="Permits"/>.</param>
    /// <param name="cancellationToken">Cancels the call. The permits may still be consumed.</param>
    /// <exception cref="KvUnavailableException">No node responded before the timeout. The permits may have been
    /// consumed.</exception>
    /// <exception cref="KvInvalidArgumentException">The number of permits is outside the limits.</exception>
    /// <exception cref="KvPreconditionFailedException">The key contains a value that no rate limiter wrote.</exception>
    public async Task<KvRateLimit> TryAcquireAsync(int permits = 1, CancellationToken cancellationToken = default)
    {
        if (permits < 1 || permits > Permits)
            throw new KvInvalidArgumentException(
                $"The number of permits is {permits}; it must be from 1 to {Permits}.");
        for (var window = _seen; ;)
        {
            if (window?.Given <= Permits - permits
                && await TryCountAsync(window, permits, cancellationToken).ConfigureAwait(false) is { } granted)
                return granted;
            // Read the window's state before writing again. If the limit is reached, the request is refused using reads
            // alone, so a flood of refused requests adds nothing to the Raft log.
            var openings = _openings;
            var entry = await _client.GetAsync(_key, null, cancellationToken).ConfigureAwait(false);
            _seen = window = entry is { } found ? RateLimitWindow.Read(found) : null;
            if (window?.Given <= Permits - permits) continue;
            if (window is not null
                && await RemainingAsync(window.Lease, cancellationToken).ConfigureAwait(false) is { } remaining)
                return new(false, Math.Max(0, Permits - window.Given), remaining);
            // Try to open a new window. Skip that if another caller has tried since the read above, because the entry
            // that was read is then outdated.
            if (await _opening.RunAsync(async () => openings == _openings
                && await TryOpenAsync(entry, permits, cancellationToken).ConfigureAwait(false), cancellationToken)
                .ConfigureAwait(false))
                return new(true, Permits - permits, default);
        }
    }

    /// <summary>Waits until the permits are granted.</summary>
    /// <param name="permits">The number of permits, from 1 to <see cref="Permits"/>.</param>
    /// <param name="cancellationToken">Cancels the wait. The permits may still be consumed.</param>
    /// <inheritdoc cref="TryAcquireAsync"/>
    public async Task AcquireAsync(int permits = 1, CancellationToken cancellationToken = default)
    {
        for (var refusals = 0; ; refusals++)
        {
            var limit = await TryAcquireAsync(permits, cancellationToken).ConfigureAwait(false);
            if (limit.Granted) return;
            // The added jitter keeps the waiters from all retrying at the same time.
            await Task.Delay(limit.RetryAfter + _environment.Pause(refusals), _environment.Time,
                cancellationToken).ConfigureAwait(false);
        }
    }

    /// <returns>The grant, or null if the window has too few permits left or has been replaced.</returns>
    private async Task<KvRateLimit?> TryCountAsync(RateLimitWindow window, int permits,
        CancellationToken cancellationToken)
    {
        // A key that release 0.5.0 or earlier has stored lacks a TTL. A TTL that starts now outlasts its window.
        var increment = KvOperation.Update(_key, KvUpdate.Increment(permits, maximum: Permits).WithLabel(window.Label))
            .WithTimeToLive(Window).KeepingTimeToLive();
        try
        {
            var result = await _client.Transaction().When(KvCompare.Exists(_key))
                .Then(increment).CommitAsync(null, cancellationToken).ConfigureAwait(false);
            if (!result.Succeeded) return null;
            var given = (int)result.Update(0).Number;
            _seen = window with { Given = given };
            return new KvRateLimit(true, Permits - given, default);
        }
        // OutOfBounds means that the window has too few permits left. NotAnInteger means that another window has
        // replaced it, because the stored value then starts with another lease id than the increment expects.
        catch (KvPreconditionFailedException e)
            when (e.Reason is KvErrorReason.OutOfBounds or KvErrorReason.NotAnInteger)
        {
            return null;
        }
    }

    /// <summary>Opens a window and takes its first permits, unless the key has changed since it was read.</summary>
    /// <param name="closed">The entry of the window whose lease has expired, or null if the key is missing.</param>
    /// <param name="permits">The number of permits to take.</param>
    /// <param name="cancellationToken">Cancels the call.</param>
    private async Task<bool> TryOpenAsync(KvEntry? closed, int permits, CancellationToken cancellationToken)
    {
        // The lease has no effect until its id is stored in the key.
        var lease = await _client.Leases
            .GrantUnattendedAsync(Window, new KvLeaseOptions { NearKey = _key }, cancellationToken)
            .ConfigureAwait(false);
        var expected = closed is { } last ? KvExpectation.ModRevision(last.ModRevision) : KvExpectation.Absent;
        // The TTL starts after the lease, so it cannot close the window early.
        var options = new KvWriteOptions { TimeToLive = Window };
        try
        {
            var result = await _client
                .CompareAndSwapAsync(_key, expected, RateLimitWindow.Format(lease, permits), options, cancellationToken)
                .ConfigureAwait(false);
            _openings++;
            return result.Swapped;
        }
        catch (KvException e)
            when (e is { OutcomeUnknown: false } and not (KvUnavailableException or KvTimeoutException))
        {
            // Each refused request would otherwise leave a lease behind for a whole window.
            await _environment.GiveUpLeaseAsync(() => _client.Leases.RevokeAsync(lease, cancellationToken), _key)
                .ConfigureAwait(false);
            throw;
        }
    }

    /// <returns>The remaining time of the window, or null if the window has closed.</returns>
    private async Task<TimeSpan?> RemainingAsync(KvLeaseId window, CancellationToken cancellationToken)
    {
        try
        {
            return (await _client.Leases.TimeToLiveAsync(window, cancellationToken: cancellationToken)
                .ConfigureAwait(false)).Remaining;
        }
        catch (KvLeaseNotFoundException)
        {
            return null;
        }
    }
}
