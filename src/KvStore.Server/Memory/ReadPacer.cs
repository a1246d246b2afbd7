using KvStore.Storage.Engine;

namespace KvStore.Server.Memory;

/// <summary>
/// Makes one read wait for a permit as soon as it proves to be large, and keeps the permit until it is disposed. Not
/// thread-safe.
/// </summary>
/// <param name="cost">The size by which the read is ranked among the waiting ones.</param>
/// <param name="pageBytes">The size of a full page.</param>
internal sealed class ReadPacer(LargeReads reads, long cost, long pageBytes, CancellationToken cancellationToken)
    : IReadPacer, IDisposable
{
    /// <summary>
    /// After this many bytes, the read lets the work that is queued in the thread pool run. Reads may occupy every
    /// thread, so each step of a small call can wait for one slice.
    /// </summary>
    private const int SliceBytes = LargeReads.SmallBytesMax;
    /// <summary>A read that has examined this much more than a page is a search.</summary>
    private const int SearchMarginBytes = 1 << 20;

    private (ReadLimiter Limiter, ReadLimiter.Permit Permit)? _held;
    private long _bytes, _sliceEnd = SliceBytes;
    private CancellationTokenSource? _expiry;

    /// <summary>
    /// For a read whose token does not include its deadline: the time after the first pause at which it is cancelled.
    /// </summary>
    public TimeSpan? TimeLimit { get; set; }

    /// <summary>Returns null for a call from within the process, which is not limited.</summary>
    public static ReadPacer? For(CallMemory call, long cost, long pageBytes, CancellationToken cancellationToken) =>
        call.Budget is { } budget ? new(budget.Reads, cost, pageBytes, cancellationToken) : null;

    public ValueTask AdvanceAsync(long bytes)
    {
        // A single record may exceed a page, so only the earlier steps can make the read a search.
        var isSearch = _bytes > pageBytes + SearchMarginBytes;
        return (_bytes += bytes) <= _sliceEnd ? default : PauseAsync(isSearch ? reads.Searches : reads.Pages);
    }

    public void Dispose()
    {
        _held?.Permit.Dispose();
        _expiry?.Dispose();
    }

    private async ValueTask PauseAsync(ReadLimiter limiter)
    {
        if (_expiry is null && TimeLimit is { } limit)
        {
            _expiry = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            _expiry.ExpireAfter(limit);
        }
        var abandoned = _expiry?.Token ?? cancellationToken;
        abandoned.ThrowIfCancellationRequested();
        _sliceEnd = _bytes + SliceBytes;
        if (_held?.Limiter == limiter)
        {
            _held.Value.Permit.Renew();
            await Task.Yield();
            return;
        }
        _held?.Permit.Dispose();
        _held = (limiter, await limiter.AcquireAsync(cost, abandoned).ConfigureAwait(false));
    }
}
