namespace KvStore.Client.Internal.Recipes.Jobs;

/// <summary>One caller's wait for a job. The result is null if no job became available in time.</summary>
/// <param name="wait">The longest wait, or null for no limit.</param>
/// <param name="time">The clock that measures the wait.</param>
internal sealed class JobRequest<TJob>(TimeSpan? wait, TimeProvider time)
    : TaskCompletionSource<TJob?>(TaskCreationOptions.RunContinuationsAsynchronously) where TJob : class
{
    private readonly long _started = time.GetTimestamp();

    public TimeSpan TimeLeft => wait - time.GetElapsedTime(_started) ?? TimeSpan.MaxValue;

    /// <summary>How often a lock was lost before its job could be delivered, while this caller waited.</summary>
    public int Losses { get; set; }
}
