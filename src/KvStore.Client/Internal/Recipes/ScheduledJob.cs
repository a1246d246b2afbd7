using KvStore.Client.Recipes;

namespace KvStore.Client.Internal.Recipes;

/// <summary>A job's definition and its current occurrence. This is stored as JSON, so the names are fixed.</summary>
internal sealed record ScheduledJob(JobSchedule Times, byte[] Payload, KvMissedRuns MissedRuns, TimeSpan MissedAfter,
    int MaxAttempts, TimeSpan RetryDelay)
{
    private static readonly TimeSpan RetryDelayMax = TimeSpan.FromDays(1);

    /// <summary>The time of the current occurrence.</summary>
    public DateTimeOffset Due { get; init; }

    /// <summary>When the next attempt may start.</summary>
    public DateTimeOffset NotBefore { get; init; }

    /// <summary>The number of attempts that have started for the current occurrence.</summary>
    public int Attempts { get; init; }

    /// <summary>The fencing token of the attempt that may complete the occurrence, or 0 if there is none.</summary>
    public ulong Token { get; init; }

    /// <summary>
    /// The time of the last finished occurrence. It is stored so that a client with a slow clock does not schedule that
    /// occurrence again.
    /// </summary>
    public DateTimeOffset Finished { get; init; }

    /// <summary>Applies a definition. If the times are unchanged, the current occurrence is kept.</summary>
    /// <returns>The job, or null if the schedule has no further occurrence.</returns>
    public static ScheduledJob? Define(ScheduledJob? existing, KvSchedule schedule, byte[] payload, DateTimeOffset now)
    {
        var job = new ScheduledJob(schedule.Times, payload, schedule.MissedRuns, schedule.MissedAfter,
            schedule.MaxAttempts, schedule.RetryDelay) { Finished = existing?.Finished ?? default };
        return existing?.Times == job.Times
            ? job with
            {
                Due = existing.Due, NotBefore = existing.NotBefore, Attempts = existing.Attempts,
                Token = existing.Token,
            }
            : job.At(job.Times.Once ?? job.Times.After(now > job.Finished ? now : job.Finished));
    }

    /// <summary>Ends the current occurrence. Returns null if it was the last one.</summary>
    public ScheduledJob? Finish() => (this with { Finished = Due }).At(Times.After(Due));

    /// <summary>Applies the policy for missed runs. Returns null if no occurrence remains.</summary>
    public ScheduledJob? WithoutMissedRuns(DateTimeOffset now) => Attempts > 0 ? this : MissedRuns switch
    {
        KvMissedRuns.RunLatest when Times.Latest(Due, now) is var latest && latest > Due => At(latest),
        KvMissedRuns.Skip when now - Due > MissedAfter => At(Times.After((now - MissedAfter).AddTicks(-1))),
        _ => this,
    };

    /// <summary>
    /// Starts an attempt, and already sets the time of its retry, because a worker that crashes could not set it later.
    /// </summary>
    public ScheduledJob Start(ulong token, DateTimeOffset now) =>
        (this with { Attempts = Attempts + 1 }).RetryLater(now) with { Token = token };

    public ScheduledJob RetryLater(DateTimeOffset now)
    {
        var seconds = RetryDelay.TotalSeconds * Math.Pow(2, Math.Min(Attempts - 1, 62));
        return this with
        {
            Token = 0, NotBefore = now + TimeSpan.FromSeconds(Math.Min(seconds, RetryDelayMax.TotalSeconds)),
        };
    }

    private ScheduledJob? At(DateTimeOffset? occurrence) =>
        occurrence is { } due ? this with { Due = due, NotBefore = due, Attempts = 0, Token = 0 } : null;
}
