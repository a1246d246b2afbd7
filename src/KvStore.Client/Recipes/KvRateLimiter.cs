using KvStore.Client.Internal.Recipes;
using KvStore.Client.Leases;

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
/// Every grant writes one key, and concurrent requests to one object share a write. Waiters are not served in any
/// particular order.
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
    private readonly PermitBatcher _batcher;
    /// <summary>The key as it was last seen, or null if it must be read. Only the current batch uses it.</summary>
    private KvEntry? _seen;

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
        _batcher = new PermitBatcher(ServeAsync);
    }

    /// <inheritdoc cref="KvRateLimiter(IKvClient, string, int, TimeSpan)"/>
    public KvRateLimiter(KvClient client, string name, int permits, TimeSpan window)
        : this((IKvClient)client, name, permits, window)
    {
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
        cancellationToken.ThrowIfCancellationRequested();
        return await _batcher.RequestAsync(permits, cancellationToken).ConfigureAwait(false);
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

    private async Task ServeAsync(List<PermitRequest> requests)
    {
        try
        {
            _seen ??= await _client.GetAsync(_key).ConfigureAwait(false);
            while (requests.FindAll(request => request.IsAwaited) is { Count: > 0 } open)
                await StepAsync(open).ConfigureAwait(false);
        }
        catch
        {
            _seen = null;
            throw;
        }
    }

    /// <summary>
    /// Makes one attempt to answer the requests. It answers none if another client has changed the key in the meantime.
    /// </summary>
    private async Task StepAsync(List<PermitRequest> requests)
    {
        if (_seen is { } entry && RateLimitWindow.Read(entry) is var count)
        {
            if (requests.Exists(request => request.Permits <= Permits - count.Given))
            {
                await GrantAsync(requests, count).ConfigureAwait(false);
                return;
            }
            if (await RemainingAsync(count.Window).ConfigureAwait(false) is { } remaining)
            {
                // The cached count may be stale, so the key is read again before any request is refused.
                _seen = await _client.GetAsync(_key).ConfigureAwait(false);
                if (_seen?.ModRevision != entry.ModRevision) return;
                foreach (var request in requests)
                    request.Answer(new(false, Math.Max(0, Permits - count.Given), remaining));
                return;
            }
        }
        // The next window's lease is granted only after the previous lease has expired. It has no effect until its id
        // is stored in the key.
        var window = await _client.Leases.GrantUnattendedAsync(Window, new KvLeaseOptions { NearKey = _key })
            .ConfigureAwait(false);
        await GrantAsync(requests, new RateLimitWindow(window, 0)).ConfigureAwait(false);
    }

    /// <summary>Grants the requests that fit into the window with one swap, unless the key has changed.</summary>
    private async Task GrantAsync(List<PermitRequest> requests, RateLimitWindow count)
    {
        List<(PermitRequest Request, int Left)> granted = [];
        foreach (var request in requests)
        {
            if (request.Permits > Permits - count.Given) continue;
            count = count with { Given = count.Given + request.Permits };
            granted.Add((request, Permits - count.Given));
        }
        var expected = _seen is { } last ? KvExpectation.ModRevision(last.ModRevision) : KvExpectation.Absent;
        var value = count.Value;
        var result = await _client.CompareAndSwapAsync(_key, expected, value).ConfigureAwait(false);
        _seen = result.Swapped ? new KvEntry(_key, value, 0, result.Revision, 0, default) : result.Current;
        if (!result.Swapped) return;
        foreach (var (request, left) in granted) request.Answer(new(true, left, default));
    }

    /// <returns>The remaining time of the window, or null if the window has closed.</returns>
    private async Task<TimeSpan?> RemainingAsync(KvLeaseId window)
    {
        try
        {
            return (await _client.Leases.TimeToLiveAsync(window).ConfigureAwait(false)).Remaining;
        }
        catch (KvLeaseNotFoundException)
        {
            return null;
        }
    }
}
