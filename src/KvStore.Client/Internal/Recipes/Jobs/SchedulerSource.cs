using KvStore.Client.Recipes;
using KvStore.Client.Transactions;

namespace KvStore.Client.Internal.Recipes.Jobs;

/// <summary>Starts the due occurrences of a scheduler's jobs.</summary>
internal sealed class SchedulerSource(IKvClient client, JobTable table, TimeProvider clock) : IJobSource<KvJobRun>
{
    public IKvClient Client => client;

    public object Identity { get; } = (table.IndexPrefix, clock);

    public TimeProvider Clock => clock;

    public IReadOnlyList<string> Lists { get; } = [table.IndexPrefix];

    public KvRange Interval => KvRange.Prefix(table.IndexPrefix);

    public KvScanContent Content => KvScanContent.KeysAndValues;

    public bool ReusesLockNames => true;

    public string LockScopeKey => table.LockScopeKey;

    public SharedListing? Shared { get; init; }

    public JobCandidate Parse(KvEntry entry)
    {
        var (time, job) = table.ParseIndex(entry);
        return new JobCandidate(entry, table.KeyOf(job), time, IsStarted: entry.Value.Length > 0);
    }

    public async Task<IEnumerable<JobCandidate>> LoadAsync(IReadOnlyList<JobCandidate> candidates)
    {
        if (candidates is [var only])
            return [only with { Record = await client.GetAsync(only.LockName).ConfigureAwait(false) }];
        var result = await client.Transaction()
            .Then(candidates.Select(job => KvOperation.Get(job.LockName))).CommitAsync().ConfigureAwait(false);
        return candidates.Select((job, index) => job with { Record = result.Get(index).Entry });
    }

    public async Task<KvJobRun?[]> StartAsync(IReadOnlyList<(JobCandidate Candidate, JobLock Lock)> claims)
    {
        var plans = claims.Select(claim => Plan(claim.Candidate, claim.Lock)).ToList();
        if (plans.TrueForAll(plan => plan.Change is null)) return new KvJobRun?[claims.Count];
        var result = await client.Transaction()
            .Then(plans.Select(plan => plan.Change).OfType<KvOperation>()).CommitAsync().ConfigureAwait(false);
        var next = 0;
        return [.. plans.Select(plan => plan.Change is not null && result.Nested(next++).Succeeded ? plan.Run : null)];
    }

    /// <summary>
    /// Returns the conditional write that updates a due job. If that write starts an attempt, also returns the
    /// <see cref="KvJobRun"/> for the worker.
    /// </summary>
    private (KvOperation? Change, KvJobRun? Run) Plan(JobCandidate candidate, JobLock held)
    {
        if (candidate.Record is not { } record) return default;
        var (job, now, writes) = (table.ParseIndex(candidate.Entry).Job, clock.GetUtcNow(), new JobWrites());
        try
        {
            var before = JobTable.ParseJob(record);
            if (before.NotBefore > now || !before.IsActive) return default;
            var unchanged = KvCompare.ModRevision(record.Key).EqualTo(record.ModRevision);
            // An attempt could not be completed, because its completion computes the next occurrence.
            if (before.FindScheduleError() is { } error)
            {
                new RecipeEnvironment(client).ReportUnschedulableJob(candidate.LockName,
                    $"{error} If a later release stored the schedule, upgrade this program.");
                table.Write(writes, job, before, before.Postpone(error, now));
                return (KvOperation.Nested([unchanged], writes.ToOperations(), []), null);
            }
            var pending = before.Attempts < before.MaxAttempts ? before
                : table.GiveUp(writes, job, before, KvWorkItem.NoResult);
            pending = pending?.WithoutMissedRuns(now);
            var started = pending is { IsActive: true } && pending.NotBefore <= now
                ? pending.Start(held.Token, now) : null;
            table.Write(writes, job, before, started ?? pending);
            return (KvOperation.Nested([unchanged], writes.ToOperations(), []),
                started is null ? null : new KvJobRun(client, table, clock, job, started, held));
        }
        // Log and skip a job that this worker cannot parse, so that it does not block the jobs that are due after it.
        // The same applies to a job whose stored times lie so far off that computing with them overflows.
        catch (Exception e) when (e
            is KvInvalidArgumentException or KvPreconditionFailedException or ArgumentException or OverflowException)
        {
            new RecipeEnvironment(client).ReportUnschedulableJob(candidate.LockName, e.Message);
            return default;
        }
    }
}
