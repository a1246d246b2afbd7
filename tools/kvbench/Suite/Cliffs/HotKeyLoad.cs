using System.Collections.Concurrent;
using System.Globalization;
using System.Text.Json.Nodes;
using KvStore.Client;
using KvStore.Client.Recipes;
using KvStore.Client.Transactions;

namespace KvStore.Bench.Suite.Cliffs;

/// <summary>An operation that all callers repeat on the same keys.</summary>
/// <param name="Call">Receives the caller's number.</param>
/// <param name="CountEffects">
/// Returns how many calls took effect. Null if the calls leave no state that can be counted.
/// </param>
/// <param name="Exhausted">Completes when the load must end early. It is null if the load can run forever.</param>
internal sealed record HotKeyLoad(Func<int, ValueTask> Call, Func<Task<long>>? CountEffects = null,
    Task? Exhausted = null)
{
    private const int SemaphorePermits = 32, Producers = 256;

    /// <summary>
    /// The number of jobs to enqueue per second of measurement. The measurement ends early if the workers complete them
    /// faster.
    /// </summary>
    private const int JobsForOneWorker = 1000, JobsForManyWorkers = 5000;

    private static readonly KvBytes Payload = new byte[100];

    public static HotKeyLoad ReadingIncrements(HotKeySetup setup) => Increments(setup, async (tx, first, second) =>
    {
        if (await tx.IncrementAsync(first) != await tx.IncrementAsync(second))
            throw new BenchException("The two counters differ.");
    });

    public static HotKeyLoad BlindIncrements(HotKeySetup setup) => Increments(setup, async (tx, first, second) =>
    {
        await tx.AddAsync(first);
        await tx.AddAsync(second);
    });

    public static HotKeyLoad Appends(HotKeySetup setup)
    {
        var stream = setup.PerClient(client => new KvEventStream(client, setup.Name));
        return new(async caller => await stream(caller).AppendAsync([Payload], cancellationToken: setup.Cancellation),
            () => stream(0).GetVersionAsync(setup.Cancellation));
    }

    public static HotKeyLoad NewJobs(HotKeySetup setup)
    {
        var queue = setup.PerClient(client => new KvWorkQueue(client, setup.Name));
        return new(async caller => await queue(caller).EnqueueAsync(Payload, setup.Cancellation),
            () => queue(0).CountAsync(setup.Cancellation));
    }

    public static async Task<HotKeyLoad> SalesAsync(HotKeySetup setup)
    {
        const long stock = 1_000_000_000;
        var (client, sale) = (setup.PerClient(client => client), KvUpdate.Increment(-1, minimum: 0));
        await client(0).IncrementAsync(setup.Name, stock, setup.Cancellation);
        return new(async caller => await client(caller).UpdateAsync(setup.Name, sale, null, setup.Cancellation),
            async () => stock - (await client(0).IncrementAsync(setup.Name, 0, setup.Cancellation)).Value);
    }

    /// <summary>
    /// Creates a load that patches one JSON document. Each caller counts its calls in its own field of the document, so
    /// the sum of the fields is the total number of calls.
    /// </summary>
    public static async Task<HotKeyLoad> PatchesAsync(HotKeySetup setup)
    {
        const int fields = 32;
        var (client, calls) = (setup.PerClient(client => client), new long[fields]);
        static string Field(int caller) =>
            string.Create(CultureInfo.InvariantCulture, $"calls-of-the-caller-{caller:D7}");
        var document = new JsonObject();
        for (var caller = 0; caller < fields; caller++) document[Field(caller)] = 0;
        await client(0).PutAsync(setup.Name, document.ToJsonString(), cancellationToken: setup.Cancellation);
        return new(async caller =>
        {
            var patch = string.Create(CultureInfo.InvariantCulture,
                $$"""[{"op":"replace","path":"/{{Field(caller)}}","value":{{++calls[caller]}} }]""");
            await client(caller).UpdateAsync(setup.Name, KvUpdate.JsonPatch(patch), null, setup.Cancellation);
        }, async () =>
        {
            var stored = await client(0).GetAsync(setup.Name, null, setup.Cancellation);
            return JsonNode.Parse(stored!.Value.ValueText)!.AsObject().Sum(field => (long)field.Value!);
        });
    }

    public static Task<HotKeyLoad> QueuedJobsAsync(HotKeySetup setup)
    {
        var queue = setup.PerClient(client => new KvWorkQueue(client, setup.Name));
        return JobsAsync(setup, _ => queue(0).EnqueueAsync(Payload, setup.Cancellation), async caller =>
        {
            await using var job = await queue(caller).TakeAsync(cancellationToken: setup.Cancellation);
            await job.CompleteAsync(setup.Cancellation);
            return job.Id;
        });
    }

    public static Task<HotKeyLoad> ScheduledJobsAsync(HotKeySetup setup)
    {
        var scheduler = setup.PerClient(client => new KvScheduler(client, setup.Name));
        var due = KvSchedule.Once(DateTimeOffset.UtcNow);
        return JobsAsync(setup, number => scheduler(0).ScheduleAsync($"{number:D9}", due, Payload, setup.Cancellation),
            async caller =>
            {
                await using var run = await scheduler(caller).TakeAsync(cancellationToken: setup.Cancellation);
                await run.CompleteAsync(setup.Cancellation);
                return run.Job;
            });
    }

    public static HotKeyLoad LimiterPermits(HotKeySetup setup)
    {
        var limiter =
            setup.PerClient(client => new KvRateLimiter(client, setup.Name, 1_000_000_000, TimeSpan.FromMinutes(1)));
        return new(async caller =>
        {
            if (!(await limiter(caller).TryAcquireAsync(cancellationToken: setup.Cancellation)).Granted)
                throw new BenchException("The rate limiter refused a permit below its limit.");
        });
    }

    public static HotKeyLoad SemaphoreSlots(HotKeySetup setup)
    {
        var semaphore = setup.PerClient(client => new KvSemaphore(client, setup.Name, SemaphorePermits));
        return new(async caller =>
        {
            await using var permit = await semaphore(caller).AcquireAsync(cancellationToken: setup.Cancellation);
        });
    }

    private static HotKeyLoad Increments(HotKeySetup setup,
        Func<IKvTransactionContext, KvBytes, KvBytes, Task> body)
    {
        KvBytes first = $"b-{setup.Name}", second = $"{setup.SecondPrefix}{setup.Name}";
        var client = setup.PerClient(client => client);
        return new(
            caller => new(client(caller).RunAsync(tx => body(tx, first, second), setup.RunOptions, setup.Cancellation)),
            async () => (await client(0).IncrementAsync(second, 0, setup.Cancellation)).Value);
    }

    /// <param name="add">Adds the job with the given number to the backlog.</param>
    /// <param name="work">Takes and completes a job as the given caller, and returns the job's name.</param>
    private static async Task<HotKeyLoad> JobsAsync(HotKeySetup setup, Func<int, Task> add,
        Func<int, Task<string>> work)
    {
        var backlog = (int)(setup.Seconds * (setup.Callers == 1 ? JobsForOneWorker : JobsForManyWorkers));
        await Parallel.ForAsync(0, backlog,
            new ParallelOptions { MaxDegreeOfParallelism = Producers, CancellationToken = setup.Cancellation },
            (number, _) => new ValueTask(add(number)));
        var (completed, started) = (new ConcurrentDictionary<string, bool>(), 0);
        var exhausted = new TaskCompletionSource();
        return new(async caller =>
        {
            // Stop with a fifth of the backlog left, so that no worker waits at an empty queue.
            if (Interlocked.Increment(ref started) == backlog * 4 / 5) exhausted.SetResult();
            completed[await work(caller)] = true;
        }, () => Task.FromResult<long>(completed.Count), exhausted.Task);
    }
}
