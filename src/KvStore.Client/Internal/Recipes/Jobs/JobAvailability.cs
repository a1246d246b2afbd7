namespace KvStore.Client.Internal.Recipes.Jobs;

/// <summary>
/// Waits until a job can probably be taken, without taking it. An HTTP worker can abandon this wait at any time, so it
/// may be long. While no job is due, it costs one watch and one scan per list.
/// </summary>
internal sealed class JobAvailability<TJob>(KvClient client, IJobSource<TJob> source) where TJob : class
{
    private const int PageSize = 128;

    /// <summary>How often the locks of started jobs are checked, because no watch reports their release.</summary>
    private static readonly TimeSpan SweepInterval = TimeSpan.FromSeconds(2);

    private readonly TimeProvider _time = client.Options.TimeProvider;
    private volatile TaskCompletionSource? _wake;

    /// <summary>The jobs that do not count as available, because takes skip them.</summary>
    public UnreadableJobs Unreadable { get; init; } = new(client.Options.TimeProvider);

    /// <returns>False if no job became available within <paramref name="wait"/>.</returns>
    public async Task<bool> WaitAsync(TimeSpan wait, CancellationToken cancellationToken)
    {
        var began = _time.GetTimestamp();
        using var arrivals = new NewJobWatcher<TJob>(source, () => _wake?.TrySetResult());
        // The first scan follows the start of the watch, or one interval if the watch is slow to start.
        var (nextDue, scanAt) = (DateTimeOffset.MaxValue, wait < SweepInterval ? wait : SweepInterval);
        while (true)
        {
            var wake = _wake = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            var (arrival, elapsed) = (arrivals.NextDue(), _time.GetElapsedTime(began));
            if (arrivals.HasGap || elapsed >= scanAt)
            {
                arrivals.Clear();
                (nextDue, var hasStarted) = await ScanAsync(cancellationToken).ConfigureAwait(false);
                if (nextDue <= source.Clock.GetUtcNow()) return true;
                scanAt = hasStarted ? _time.GetElapsedTime(began) + SweepInterval : TimeSpan.MaxValue;
                continue;
            }
            var dueIn = (arrival < nextDue ? arrival : nextDue) - source.Clock.GetUtcNow();
            if (dueIn <= TimeSpan.Zero) return true;
            if (elapsed >= wait) return false;
            // Timers count whole milliseconds, so the timer could otherwise fire too early.
            var sleep = ((TimeSpan[])[dueIn, wait - elapsed, scanAt - elapsed]).Min() + TimeSpan.FromMilliseconds(1);
            await wake.Task.WaitAsync(sleep, _time, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellationToken.ThrowIfCancellationRequested();
        }
    }

    /// <summary>Returns when the next job is available, and whether any job that is due has a worker.</summary>
    private async Task<(DateTimeOffset NextDue, bool HasStarted)> ScanAsync(CancellationToken cancellationToken)
    {
        var (now, nextDue, started) = (source.Clock.GetUtcNow(), DateTimeOffset.MaxValue, new List<string>());
        foreach (var prefix in source.Lists)
        {
            await foreach (var job in JobScan.ListAsync(source, prefix, PageSize, Unreadable, cancellationToken)
                .ConfigureAwait(false))
            {
                if (job.Due <= now && (job.IsStarted || job.LacksValue))
                {
                    started.Add(job.LockName);
                    continue;
                }
                if (job.Due < nextDue) nextDue = job.Due;
                break;
            }
        }
        var isAbandoned = nextDue > now && started.Count > 0
            && await IsAnyFreeAsync(started, cancellationToken).ConfigureAwait(false);
        return (isAbandoned ? DateTimeOffset.MinValue : nextDue, started.Count > 0);
    }

    /// <remarks>A worker that may acquire locks but not read them finds out by trying to take the job.</remarks>
    private async Task<bool> IsAnyFreeAsync(List<string> locks, CancellationToken cancellationToken) =>
        await new JobLockReader(client, source.LockScopeKey).FindHeldAsync(locks, cancellationToken)
            .ConfigureAwait(false) is not { } held || !held.IsSupersetOf(locks);
}
