using System.Text.Json.Serialization;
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

    /// <summary>
    /// The schedules whose occurrences run before those of <see cref="Times"/>, oldest first, or null if there are
    /// none. The current occurrence belongs to the first. Releases up to 0.6.0 drop this and the following members.
    /// </summary>
    public EarlierSchedule[]? Earlier { get; init; }

    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool Paused { get; init; }

    /// <summary>Whether the current occurrence was requested, so that it runs even if it is late or paused.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool Triggered { get; init; }

    /// <summary>Whether workers may start the current occurrence. Only such a job has an entry in the index.</summary>
    [JsonIgnore]
    public bool IsActive => !Paused || Triggered;

    /// <summary>
    /// Applies a definition. The occurrences that are already due still run, unless a one-off job is moved to another
    /// time.
    /// </summary>
    /// <returns>The job, or null if the schedule has no further occurrence.</returns>
    public static ScheduledJob? Define(ScheduledJob? existing, KvSchedule schedule, byte[] payload, DateTimeOffset now)
    {
        var job = new ScheduledJob(schedule.Times, payload, schedule.MissedRuns, schedule.MissedAfter,
            schedule.MaxAttempts, schedule.RetryDelay);
        if (existing is null) return job.At(job.Times.Once ?? job.Times.After(now));
        job = existing with
        {
            Times = job.Times, Payload = payload, MissedRuns = job.MissedRuns, MissedAfter = job.MissedAfter,
            MaxAttempts = job.MaxAttempts, RetryDelay = job.RetryDelay,
        };
        if (existing.Times == job.Times) return job;
        // The caller's clock may be behind those of the workers.
        var earlier = existing.Earlier ?? [];
        var until = earlier.Select(each => each.Until).Append(now).Append(existing.Finished)
            .Append(existing.Attempts > 0 ? existing.Due : now).Max();
        if ((job.Times.Once ?? job.Times.After(until)) is not { } first) return null;
        var isMoved = existing.Times.Once is not null && job.Times.Once is not null;
        if (!isMoved && (earlier.LastOrDefault()?.Next ?? existing.Due) <= until)
            return job with { Earlier = [.. earlier, new(existing.Times, until, first)] };
        return earlier is [.. var others, var last] ? job with { Earlier = [.. others, last with { Next = first }] }
            : job.At(first);
    }

    /// <summary>Makes the job due now. An occurrence that is already due or running is not duplicated.</summary>
    public ScheduledJob Trigger(DateTimeOffset now)
    {
        var job = Attempts > 0 || (Due <= now && IsActive) ? this with { NotBefore = NotBefore < now ? NotBefore : now }
            : Times.Once is not null && Earlier is null ? At(now)! with { Times = new(Once: now) }
            : At(now)! with { Earlier = [new(new(Once: now), now, Next: Due), .. Earlier ?? []] };
        return job with { Triggered = true };
    }

    /// <summary>Ends the current occurrence. Returns null if it was the last one.</summary>
    public ScheduledJob? Finish() => (this with { Finished = Due }).After(Due);

    /// <summary>Applies the policy for missed runs. Returns null if no occurrence remains.</summary>
    public ScheduledJob? WithoutMissedRuns(DateTimeOffset now)
    {
        if (Attempts > 0 || Triggered) return this;
        if (MissedRuns == KvMissedRuns.RunLatest) return Latest(now);
        // Each step passes one schedule. Their number comes from a stored value, so recursion could overflow the stack.
        var job = this;
        while (job is { MissedRuns: KvMissedRuns.Skip } && now - job.Due > MissedAfter)
            job = job.After((now - MissedAfter).AddTicks(-1));
        return job;
    }

    /// <summary>Undoes <see cref="Start"/>.</summary>
    public ScheduledJob PutBack() => this with { Attempts = Attempts - 1, NotBefore = Due, Token = 0 };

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

    /// <summary>Advances to the first occurrence after a time, or to the start of the next schedule.</summary>
    private ScheduledJob? After(DateTimeOffset time) => Earlier is not [var first, .. var rest] ? At(Times.After(time))
        : first.Times.After(time) is { } next && next <= first.Until ? At(next)
        : (this with { Earlier = rest.Length > 0 ? rest : null }).At(first.Next);

    /// <summary>Advances to the last occurrence that is due.</summary>
    private ScheduledJob Latest(DateTimeOffset now)
    {
        for (var job = this; ;)
        {
            var latest = job.Earlier is [var first, ..]
                ? first.Times.Latest(job.Due, first.Until < now ? first.Until : now) : Times.Latest(job.Due, now);
            if (job.Earlier is null || job.After(latest) is not { } next || next.Due > now)
                return latest > job.Due ? job.At(latest)! : job;
            job = next;
        }
    }

    private ScheduledJob? At(DateTimeOffset? occurrence) => occurrence is { } due
        ? this with { Due = due, NotBefore = due, Attempts = 0, Token = 0, Triggered = false } : null;
}
