namespace KvStore.Client.Recipes;

/// <summary>
/// How the workers of a <see cref="KvWorkQueue"/> retry a job. Give all workers the same options. For a hosted worker,
/// set them in <see cref="KvQueueWorkerOptions.Queue"/>. The options of the handle that enqueued a job have no effect,
/// because they are not stored with the job.
/// </summary>
public sealed record KvWorkQueueOptions
{
    /// <summary>How often a job is attempted before it becomes a dead letter. The default is 10.</summary>
    public int MaxAttempts { get; init; } = 10;

    /// <summary>
    /// The delay after the first failed attempt. It doubles with each further attempt. The default is 1 s.
    /// </summary>
    public TimeSpan RetryDelay { get; init; } = TimeSpan.FromSeconds(1);

    /// <summary>The longest delay between two attempts. The default is 5 min.</summary>
    public TimeSpan MaxRetryDelay { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>The clock that decides when a delayed job is due, or null for the client's time provider.</summary>
    public TimeProvider? Clock { get; init; }

    internal TimeSpan DelayAfter(long attempt)
    {
        var ticks = RetryDelay.Ticks * Math.Pow(2, Math.Min(attempt - 1, 62));
        return ticks < MaxRetryDelay.Ticks ? TimeSpan.FromTicks((long)ticks) : MaxRetryDelay;
    }

    internal KvWorkQueueOptions Checked()
    {
        if (MaxAttempts < 1)
            throw new KvInvalidArgumentException($"{nameof(MaxAttempts)} is {MaxAttempts}; it must be at least 1.");
        if (RetryDelay < TimeSpan.Zero || RetryDelay > MaxRetryDelay)
            throw new KvInvalidArgumentException($"{nameof(RetryDelay)} is {RetryDelay}; it must be from 0 to "
                + $"{nameof(MaxRetryDelay)}, which is {MaxRetryDelay}.");
        return this;
    }
}
