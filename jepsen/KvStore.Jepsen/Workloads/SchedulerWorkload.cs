using System.Diagnostics;
using System.Globalization;
using KvStore.Client;
using KvStore.Client.Locks;
using KvStore.Client.Recipes;
using KvStore.Jepsen.Recording;

namespace KvStore.Jepsen.Workloads;

/// <summary>
/// Clients schedule one-off jobs while a cron job runs every second. A worker completes each job occurrence by
/// incrementing a counter that is stored in another group. Some workers fail, and some pause until their lease has
/// expired. <see cref="ExactlyOnceHistory"/> checks that every occurrence was completed exactly once.
/// </summary>
internal sealed class SchedulerWorkload : IWorkload
{
    private const string Effects = "a/ran/", CronJob = "tick";
    private static readonly TimeSpan Rest = TimeSpan.FromMilliseconds(100);

    private static readonly KvLockOptions Unrenewed = new()
    {
        TimeToLive = TimeSpan.FromSeconds(1), Renewal = KvLockRenewal.None,
    };

    private int _jobs;

    public async Task StepAsync(RecordingClient actor, CancellationToken stop)
    {
        if (actor.Role == RecordingClientRole.Writer)
        {
            var job = Interlocked.Increment(ref _jobs).ToString(CultureInfo.InvariantCulture);
            await actor.WriteAsync(job, ExactlyOnceHistory.Submit, null, async client =>
            {
                await ScheduleAsync(client, job, KvSchedule.Once(DateTimeOffset.UtcNow));
                return null;
            });
        }
        await actor.WriteAsync("worker", "work", null, async client =>
        {
            await ScheduleAsync(client, CronJob, KvSchedule.Cron("* * * * * *"));
            return await WorkAsync(client, actor.Random.Next(10));
        });
        await ThinkTime.RestAsync(actor, Rest, stop);
    }

    public Task<bool> FinishAsync(RecordingClient actor) =>
        FinalReads.RepeatAsync(() => actor.ReadAsync("worker", ExactlyOnceHistory.Count, async client =>
        {
            await SchedulerOf(client).DeleteAsync(CronJob);
            // Run the remaining jobs. Give up after a minute in which no job was available, and let the check report
            // the rest as lost.
            var idle = Stopwatch.StartNew();
            while (idle.Elapsed < TimeSpan.FromMinutes(1)
                && await client.CountAsync("scheduler/jobs/jobs/") > 0)
            {
                if (await WorkAsync(client, luck: 9)) idle.Restart();
                else await Task.Delay(Rest);
            }
            return await ExactlyOnceHistory.ReadCountsAsync(client, Effects);
        }));

    private static KvScheduler SchedulerOf(KvClient client) => new(client, "jobs");

    private static Task<DateTimeOffset> ScheduleAsync(KvClient client, string job, KvSchedule schedule) =>
        SchedulerOf(client).ScheduleAsync(job, schedule with
        {
            MissedRuns = KvMissedRuns.RunAll, MaxAttempts = int.MaxValue, RetryDelay = TimeSpan.Zero,
        });

    /// <param name="luck">Selects the behaviour: 0 pauses the worker beyond its lease, and 1 makes it fail.</param>
    /// <returns>False if no job was available.</returns>
    private static async Task<bool> WorkAsync(KvClient client, int luck)
    {
        var options = luck == 0 ? Unrenewed : Unrenewed with { Renewal = KvLockRenewal.Automatic };
        await using var run = await SchedulerOf(client).TryTakeAsync(options);
        if (run is null) return false;
        if (luck == 0) await Task.Delay(Unrenewed.TimeToLive * 1.3);
        var name = run.Job != CronJob ? run.Job
            : ExactlyOnceHistory.Tick + run.ScheduledFor.ToUnixTimeSeconds().ToString(CultureInfo.InvariantCulture);
        if (luck == 1) await run.FailAsync("The workload fails one attempt in ten.");
        else
            await run.CompleteAsync(async transaction =>
                await transaction.IncrementAsync(Effects + name));
        return true;
    }
}
