using KvStore.Cli.Tests.SimulatedBackups;
using KvStore.Client;
using KvStore.Client.Recipes;

namespace KvStore.Cli.Tests.LostKeys;

/// <summary>A job that is corrupt on all replicas delays no other job, and stays for the operator.</summary>
public sealed class LostJobTests : IDisposable
{
    private static readonly string[] Jobs = ["a", "b", "c", "d"];

    private readonly LostKeyScene _scene = new();

    private KvWorkQueue Queue => new(_scene.Client, "q");

    private KvScheduler Scheduler => new(_scene.Client, "s");

    public void Dispose() => _scene.Dispose();

    [Scenario]
    public void Concurrent_workers_take_the_jobs_behind_a_lost_one()
    {
        var lost = EnqueueAndLoseFirst();

        _scene.RunPromptly(async () =>
        {
            var taken = await Task.WhenAll(Jobs.Select(_ => Queue.TryTakeAsync()));
            Assert.Equal(Jobs[1..], taken.OfType<KvWorkItem>().Select(job => job.Payload.ToString()).Order());
        });

        _scene.AssertListedAsLost(lost);
    }

    [Scenario]
    public void An_HTTP_worker_takes_the_jobs_behind_a_lost_one_and_then_waits()
    {
        var lost = EnqueueAndLoseFirst();

        _scene.RunPromptly(() => TakeOthersOverHttpAsync("queues/q"));

        _scene.AssertListedAsLost(lost);
    }

    [Scenario]
    public void A_worker_runs_the_schedules_behind_a_lost_one()
    {
        ScheduleAll();
        _scene.Lose("scheduler/s/jobs/a");

        _scene.RunPromptly(async () =>
        {
            foreach (var job in Jobs[1..]) Assert.Equal(job, (await Scheduler.TryTakeAsync())?.Job);
        });
    }

    [Scenario(IsLong = true)]
    public void An_HTTP_worker_runs_the_schedules_behind_a_lost_one_and_then_waits()
    {
        const string Lost = "scheduler/s/jobs/a";
        ScheduleAll();
        _scene.Lose(Lost);

        _scene.RunPromptly(() => TakeOthersOverHttpAsync("schedulers/s"));

        _scene.AssertListedAsLost(Lost);
    }

    [Scenario]
    public void All_schedules_run_although_the_key_that_lists_one_as_due_is_lost()
    {
        ScheduleAll();
        _scene.Lose(FindKey("scheduler/s/due/", position: 1));

        _scene.RunPromptly(async () =>
        {
            foreach (var job in Jobs) Assert.Equal(job, (await Scheduler.TryTakeAsync())?.Job);
        });
    }

    private string EnqueueAndLoseFirst()
    {
        foreach (var job in Jobs) _scene.Run(() => Queue.EnqueueAsync(job));

        var key = FindKey("queue/q/jobs/", position: 0);
        _scene.Lose(key);
        return key;
    }

    private void ScheduleAll()
    {
        var due = KvSchedule.Once(_scene.World.WallClock);
        foreach (var job in Jobs) _scene.Run(() => Scheduler.ScheduleAsync(job, due, payload: job));
    }

    private string FindKey(string prefix, int position)
    {
        List<KvEntry> entries = [];
        _scene.Run(async () => entries = await _scene.Client.ScanAsync(KvRange.Prefix(prefix)).ToListAsync());
        return entries[position].KeyText;
    }

    private async Task TakeOthersOverHttpAsync(string source)
    {
        foreach (var job in Jobs[1..])
            Assert.Equal(job, (string?)(await _scene.SendAsync(HttpMethod.Post, $"{source}/take", "{}"))?["payload"]);

        Assert.Null(await _scene.SendAsync(HttpMethod.Post, $"{source}/take", "{}"));
        Assert.False((bool?)(await _scene.SendAsync(HttpMethod.Get, $"{source}/wait?waitMs=0"))?["available"]);
    }
}
