namespace KvStore.Client.Internal.Recipes;

/// <summary>
/// Generates ids from a timestamp, a worker number and a counter. It uses only timestamps within the interval that the
/// worker has reserved, and issues each pair of timestamp and counter once, in increasing order. Not thread-safe.
/// </summary>
internal sealed class UniqueIdSequence
{
    public const int WorkerBits = 10, CounterBits = 12;
    /// <summary>The exclusive upper bound of timestamps: 2^41 ms, which is about 69 years.</summary>
    public const long MillisecondsEnd = 1L << 41;
    private const int CountersEnd = 1 << CounterBits;

    private long _last = -1;
    /// <summary>The next counter value for the timestamp <see cref="_last"/>.</summary>
    private int _counter;
    private long _end;
    private int _worker;

    /// <summary>The earliest timestamp that still has unused counter values.</summary>
    public long Next => _counter < CountersEnd && _last >= 0 ? _last : _last + 1;

    /// <summary>
    /// Sets the worker number and its reserved interval. Later ids use timestamps from <paramref name="start"/>, or
    /// from the current position if that is later, up to but excluding <paramref name="end"/>.
    /// </summary>
    public void Reserve(int worker, long start, long end)
    {
        if (start > _last) (_last, _counter) = (start, 0);
        // The worker bits are more significant than the counter bits. A new worker number must therefore start at a new
        // timestamp, or a lower number would make the ids decrease.
        else if (worker != _worker) (_last, _counter) = (_last + 1, 0);
        (_worker, _end) = (worker, end);
    }

    /// <returns>False if the reserved interval is exhausted or the clock has passed its end.</returns>
    public bool TryNext(long nowMilliseconds, out long id)
    {
        var time = Math.Max(nowMilliseconds, Next);
        id = 0;
        if (time >= _end) return false;
        if (time > _last) (_last, _counter) = (time, 0);
        id = (time << (WorkerBits + CounterBits)) | ((long)_worker << CounterBits) | (uint)_counter++;
        return true;
    }
}
