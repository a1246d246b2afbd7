using KvStore.Client;
using KvStore.Client.Locks;
using KvStore.Client.Recipes;
using KvStore.Collections;
using static Checks;

namespace Release7;

public sealed record Note(int Id, string Text)
{
    public static KvCollection<Note> In(IKvOperations keys) => new(keys, "notes", note => [note.Id]);

    /// <summary>A sealed collection has its records, and stays sealed.</summary>
    public static async Task CompareAsync(IKvOperations keys, string text)
    {
        Is(text, (await In(keys).GetAsync([1]))?.Text, "the record");
        await In(keys).PutAsync(new(1, text));
        await In(keys).SealAsync();
        Is("""{"format":2,"indexes":{}}""", await keys.GetStringAsync("notes.catalog/"), "the catalog");
    }
}

/// <summary>Reads the collection, jobs, permits and issuers that 0.7.0 stored. It runs in the folder of the unpacked data.</summary>
sealed class Stored(string endpoints)
{
    private static readonly DateTimeOffset Far = new(2200, 1, 1, 0, 0, 0, TimeSpan.Zero);
    private static readonly KvLockOptions Century = new() { TimeToLive = TimeSpan.FromDays(36_525), Renewal = KvLockRenewal.None, Wait = Patience };

    public static Task RunAsync(string[] step) => step switch
    {
        ["collection"] => new Stored(Endpoints).ReadCollectionAsync(),
        ["delayed", var keyspace] => new Stored(Endpoints).TakeDelayedAsync(keyspace),
        ["primary"] => new Stored(Endpoints).CheckPrimaryAsync(),
        _ => throw new ArgumentException($"Unknown step: {string.Join(' ', step)}"),
    };

    private KvClient In(string keyspace) => Connect($"{endpoints};DefaultKeyspace={keyspace}");

    public Task ReadCollectionAsync() => Check("the sealed collection", async () =>
    {
        await using var apps = In("apps");
        await Note.CompareAsync(apps, "stored");
    });

    public async Task TakeDelayedAsync(string keyspace)
    {
        await using var client = In(keyspace);
        await Check("delayed jobs", async () =>
        {
            async Task<string> TakeAsync(DateTimeOffset now, int count)
            {
                var (queue, taken) = (new KvWorkQueue(client, "mails", new KvWorkQueueOptions { Clock = new FixedClock(now) }), new List<string>());
                while ((taken.Count < count ? await queue.TakeAsync(Century) : await queue.TryTakeAsync(Century)) is { } job)
                {
                    taken.Add($"{Text(job.Payload)}:{job.Attempt}");
                    await job.CompleteAsync();
                }
                return string.Join(' ', taken.Order());
            }
            Is("", await TakeAsync(Far.AddYears(-80), 0), "in 2120");
            Is("retry:2", await TakeAsync(Far.AddMilliseconds(-1), 1), "just before 2200");
            Is("delayed:1 later:1", await TakeAsync(Far, 2), "in 2200");
            That(await new KvWorkQueue(client, "mails").TryEnqueueAsync("later", "new"), "the id is free again");
        });
        await Check("cron jobs", async () =>
        {
            var billing = new KvScheduler(client, "billing");
            That(await billing.ListFailuresAsync().ToListAsync() is [{ Job: "failed", Attempts: 1, Reason: "no ink" } failure] && failure.ScheduledFor == Far && Text(failure.Payload) == "broken", "the failure");
            That(await billing.ListAsync().ToListAsync() is [{ LastError: "no ink" }, { Name: "invoices", TimeZone: "Etc/GMT-1" }, { Cron: null }, { IsPaused: true }], "the list");
        });
    }

    public async Task CheckPrimaryAsync()
    {
        await using var apps = In("apps");
        var fences = File.ReadAllLines("expected/fences").Select(line => line.Split(' ')).Select(each => new KvFence(each[0], ulong.Parse(each[1]))).ToList();
        await ReadCollectionAsync();
        await Check("a job that a .NET worker holds", async () =>
        {
            var queue = new KvWorkQueue(apps, "orders");
            await apps.PutAsync("fenced", "1", new KvWriteOptions { Fence = fences[0] });
            await using var next = await queue.TakeAsync(Century);
            That(next is { Id: "next", Attempt: 1 } && await queue.TryTakeAsync() is null && !await queue.TryEnqueueAsync("held", "copy"), "only the waiting job is delivered");
            That(await queue.GetStatusAsync() is { Running: 2 }, "both are running");
        });
        await Check("the permits of a semaphore", async () =>
        {
            var permits = new KvSemaphore(apps, "printers", 3);
            foreach (var fence in fences[1..]) await apps.PutAsync("fenced", "2", new KvWriteOptions { Fence = fence });
            await using var last = await permits.AcquireAsync(Century);
            That(await permits.CountHeldAsync() == 3 && await permits.TryAcquireAsync() is null, "two were held");
        });
        await Check("issuers and revocations", async () =>
        {
            var issuers = (await apps.Users.Issuers.ListAsync()).ToDictionary(each => each.Name);
            That(issuers["sso"] is { Audience: "kvstore", OtherAudiences: ["api://kvstore"], AcceptsClientId: true, DiscoveryUrl: null, IsLocal: true }, "several audiences");
            That(issuers["found"] is { DiscoveryUrl: "http://127.0.0.1:26069/document", OtherAudiences: [], AcceptsClientId: false }, "a discovery URL");
            That(await apps.Users.Revocations.ListAsync() is [{ Name: "stolen", IsCopy: false }], "the revocation");
        });
    }
}
