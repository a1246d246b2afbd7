using KvStore.Client;
using KvStore.Client.Recipes;
using static Checks;

namespace Release4;

/// <summary>Reads the delayed jobs, retried jobs and dead letters that the packages of 0.4.0 stored in the keyspace "apps".</summary>
sealed class Stored(KvClient client)
{
    private static readonly DateTimeOffset Start = new(2030, 1, 1, 0, 0, 0, TimeSpan.Zero);

    public static async Task RunAsync()
    {
        await using var apps = Connect(Endpoints + ";DefaultKeyspace=apps");
        await new Stored(apps).ReadAsync();
    }

    private KvWorkQueue At(int hours) =>
        new(client, "mails", new KvWorkQueueOptions { MaxAttempts = 3, RetryDelay = TimeSpan.FromHours(2), MaxRetryDelay = TimeSpan.FromDays(1), Clock = new FixedClock(Start.AddHours(hours)) });

    public async Task ReadAsync()
    {
        await Check("stored jobs are due at their times, with their attempts", async () =>
        {
            Is(4L, await At(0).CountAsync(), "count");
            List<string> due = [];
            foreach (var hours in new[] { 3, 5, 11, 13, 23, 25 }) due.Add(await Drain(At(hours)));
            Is("ready:1|retried:3||delayed in a transaction:1||delayed:1", string.Join('|', due), "jobs");
        });

        await Check("stored dead letters can be listed, retried and deleted", async () =>
        {
            var queue = At(25);
            var letters = await queue.ListDeadLettersAsync().ToListAsync();
            Is("1 undeliverable 3 no such address,2 too large 3 größer als 1 MiB", string.Join(',', letters.Select(l => $"{long.Parse(l.Id)} {Text(l.Payload)} {l.Attempts} {l.Reason}")), "dead letters");
            That(await queue.RetryDeadLetterAsync(letters[0].Id) && await queue.DeleteDeadLetterAsync(letters[1].Id) && !await queue.ListDeadLettersAsync().AnyAsync(), "retry and delete");
            Is("undeliverable:1", await Drain(queue), "the retried dead letter");
            That(long.Parse(await queue.EnqueueAsync("new")) > 6, "a new job reuses an id");
        });
    }

    /// <summary>Completes the jobs that are due, and returns them as PAYLOAD:ATTEMPT in the order of their payloads.</summary>
    private static async Task<string> Drain(KvWorkQueue queue)
    {
        List<string> jobs = [];
        while (jobs.Count < 9 && await queue.TryTakeAsync() is { } job)
        {
            jobs.Add($"{Text(job.Payload)}:{job.Attempt}");
            await using (job) await job.CompleteAsync();
        }
        return string.Join(',', jobs.Order(StringComparer.Ordinal));
    }
}
