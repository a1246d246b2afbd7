using System.Diagnostics;
using System.Threading.RateLimiting;
using KvStore.Client;
using KvStore.RateLimiting.Internal;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace KvStore.RateLimiting;

/// <summary>
/// A fixed-window rate limiter whose limit is shared by all processes that use the same name and partition. The first
/// request opens a window, and the cluster measures its length. Thread-safe.
/// </summary>
/// <remarks>
/// Only <see cref="RateLimiter.AcquireAsync"/> grants permits, and it does not queue requests until the next window.
/// <see cref="RateLimiter.AttemptAcquire"/> must not block, so it rejects every request for one or more permits. The
/// ASP.NET Core middleware then calls <see cref="RateLimiter.AcquireAsync"/>.
/// </remarks>
public sealed partial class KvFixedWindowRateLimiter : RateLimiter
{
    private readonly WindowCounter _counter;
    private readonly KvFixedWindowOptions _options;
    private readonly ILogger _logger;
    private volatile Observation _latest;
    private long _usedAt = Stopwatch.GetTimestamp();
    private long _granted, _rejected;

    /// <summary>Creates a rate limiter.</summary>
    /// <param name="keys">The client or keyspace that stores the counter. The limiter does not dispose it.</param>
    /// <param name="name">The name of the limit.</param>
    /// <param name="options">The limit and other options.</param>
    /// <param name="partition">The user, address or other text that has its own counter, or empty for none.</param>
    /// <param name="logger">Receives a warning whenever <see cref="KvFixedWindowOptions.Fallback"/> applies.</param>
    /// <exception cref="KvInvalidArgumentException">An option is outside its limits.</exception>
    public KvFixedWindowRateLimiter(IKvOperations keys, string name, KvFixedWindowOptions options,
        string partition = "", ILogger? logger = null)
    {
        ArgumentNullException.ThrowIfNull(keys);
        ArgumentException.ThrowIfNullOrEmpty(name);
        ArgumentNullException.ThrowIfNull(options);
        ArgumentNullException.ThrowIfNull(partition);
        options.Validate();
        (_options, Name, _logger) = (options, name, logger ?? NullLogger.Instance);
        _counter = new WindowCounter(keys, name, partition, options);
        _latest = new Observation(options.PermitLimit, _usedAt, TimeSpan.Zero);
    }

    /// <summary>The name of the limit.</summary>
    public string Name { get; }

    /// <summary>
    /// The time since the latest acquisition. The counter is stored in the cluster, so a partitioned limiter can
    /// discard this object at any time without resetting the limit.
    /// </summary>
    public override TimeSpan? IdleDuration => Stopwatch.GetElapsedTime(Volatile.Read(ref _usedAt));

    /// <summary>
    /// Returns the totals of this object's asynchronous acquisitions, and the available permits as it last saw them.
    /// </summary>
    public override RateLimiterStatistics GetStatistics()
    {
        var latest = _latest;
        return new RateLimiterStatistics
        {
            CurrentAvailablePermits = latest.Age < _options.Window ? latest.Available : _options.PermitLimit,
            TotalSuccessfulLeases = Interlocked.Read(ref _granted),
            TotalFailedLeases = Interlocked.Read(ref _rejected),
        };
    }

    /// <inheritdoc/>
    protected override RateLimitLease AttemptAcquireCore(int permitCount)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(permitCount, _options.PermitLimit);
        return KnownRejection(permitCount) ?? (permitCount == 0 ? Decision.Granted : Decision.Undecided);
    }

    /// <inheritdoc/>
    protected override async ValueTask<RateLimitLease> AcquireAsyncCore(int permitCount,
        CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(permitCount, _options.PermitLimit);
        Volatile.Write(ref _usedAt, Stopwatch.GetTimestamp());
        var decision = KnownRejection(permitCount)
            ?? await AskClusterAsync(permitCount, cancellationToken).ConfigureAwait(false);
        Interlocked.Increment(ref decision.IsAcquired ? ref _granted : ref _rejected);
        return decision;
    }

    /// <summary>
    /// Returns a rejection if the last count read from the cluster shows too few permits and its window is still open.
    /// Otherwise returns null. The number of available permits never rises within a window, so a flood of requests can
    /// be rejected without calling the cluster.
    /// </summary>
    private Decision? KnownRejection(int permits)
    {
        var latest = _latest;
        var remaining = latest.OpenFor - latest.Age;
        return remaining > TimeSpan.Zero && latest.Available < Math.Max(1, permits)
            ? Decision.Exceeded(remaining) : null;
    }

    private async Task<Decision> AskClusterAsync(int permits, CancellationToken cancellationToken)
    {
        // Measure the window's remaining time from before the call, so that the cached count expires no later than the
        // window does.
        var askedAt = Stopwatch.GetTimestamp();
        try
        {
            var window = await _counter.TakeAsync(permits, cancellationToken).ConfigureAwait(false);
            var remaining = window.Remaining ?? TimeSpan.Zero;
            _latest = new Observation(window.Available, askedAt, remaining);
            return window.Granted ? Decision.Granted : Decision.Exceeded(remaining);
        }
        catch (KvException e) when (e.IsTransient || e.OutcomeUnknown || e is KvQuotaExceededException)
        {
            LogFallback(_logger, Name, _options.Fallback, e);
            return _options.Fallback == KvRateLimiterFallback.Permit ? Decision.Granted : Decision.Unavailable;
        }
    }

    [LoggerMessage(1, LogLevel.Warning,
        "The rate limiter '{Name}' could not count a request and applied its fallback, {Fallback}.")]
    private static partial void LogFallback(ILogger logger, string name, KvRateLimiterFallback fallback,
        Exception error);

    /// <param name="Available">The number of permits that remained.</param>
    /// <param name="Timestamp">When the call to the cluster started.</param>
    /// <param name="OpenFor">How long after that the window is known to stay open.</param>
    private sealed record Observation(long Available, long Timestamp, TimeSpan OpenFor)
    {
        public TimeSpan Age => Stopwatch.GetElapsedTime(Timestamp);
    }
}
