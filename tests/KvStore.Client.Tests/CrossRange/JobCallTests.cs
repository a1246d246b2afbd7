using System.Collections.Concurrent;
using KvStore.Client.Recipes;
using KvStore.Client.Transactions;

namespace KvStore.Client.Tests.CrossRange;

/// <summary>
/// Counts the calls that 32 workers make to drain a backlog of jobs. The workers use one or more clients, and different
/// clients share no state, as if they ran in separate processes.
/// </summary>
public sealed class JobCallTests(SingleNode node) : CrossRangeTest(node)
{
    private const int Workers = 32;
    private readonly RecordedCalls _calls = new();

    [Theory]
    [InlineData(1, 256, 3)]
    [InlineData(4, 512, 4)]
    public async Task Queue_workers_need_few_calls_per_job(int clients, int jobs, double callsPerJob)
    {
        var name = $"q{clients}";
        foreach (var ids in Enumerable.Range(0, jobs).Chunk(512))
            await Across().Then(ids.Select(id => KvOperation.Put($"queue/{name}/jobs/{id:D20}", $"{id}")))
                .CommitAsync();
        await DrainAsync(clients, jobs, callsPerJob, async client =>
        {
            await using var job = await new KvWorkQueue(client, name).TryTakeAsync(new() { TimeToLive = Hour });
            if (job is not null) await job.CompleteAsync();
            return job?.Payload.ToString();
        });
    }

    [Theory]
    [InlineData(1, 256, 3)]
    [InlineData(4, 512, 4)]
    public async Task Scheduler_workers_need_few_calls_per_job(int clients, int jobs, double callsPerJob)
    {
        var (name, once) = ($"s{clients}", KvSchedule.Once(DateTimeOffset.UnixEpoch));
        var scheduler = new KvScheduler(Client, name);
        foreach (var ids in Enumerable.Range(0, jobs).Chunk(512))
            await Task.WhenAll(ids.Select(id => scheduler.ScheduleAsync($"{id}", once)));
        await DrainAsync(clients, jobs, callsPerJob, async client =>
        {
            await using var run = await new KvScheduler(client, name).TryTakeAsync(new() { TimeToLive = Hour });
            if (run is not null) await run.CompleteAsync();
            return run?.Job;
        });
    }

    private async Task DrainAsync(int count, int jobs, double callsPerJob, Func<KvClient, Task<string?>> work)
    {
        var options = new KvClientOptions
        {
            Timeout = Patiently.Limit, Transport = KvTransport.Unary, TimeProvider = new SlowClock(),
        };
        var clients = Enumerable.Range(0, count)
            .Select(_ => new KvClient([Node.Endpoint], options, address => new InterceptedChannel(address, _calls)))
            .ToList();
        try
        {
            var done = new ConcurrentBag<int>();
            await Task.WhenAll(Enumerable.Range(0, Workers).Select(async worker =>
            {
                while (await work(clients[worker % count]) is { } job) done.Add(int.Parse(job));
            }));
            Assert.Equal(Enumerable.Range(0, jobs), done.Order());
            Assert.InRange((double)_calls.Count / jobs, 2, callsPerJob);
        }
        finally
        {
            foreach (var client in clients) await client.DisposeAsync();
        }
    }

    /// <summary>
    /// A slowed clock, so that the number of a client's periodic calls does not depend on the machine's speed.
    /// </summary>
    private sealed class SlowClock : TimeProvider
    {
        private const int Factor = 50;

        public override long GetTimestamp() => base.GetTimestamp() / Factor;

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            base.CreateTimer(callback, state, dueTime > TimeSpan.Zero ? dueTime * Factor : dueTime, period);
    }
}
