// Uses what the packages have gained since 0.6.0. It prints one line for each check, and exits with 1 if one failed.
// The cluster is $KVCTL_ENDPOINTS, else http://127.0.0.1:7101. Every run has a keyspace of its own and drops it, so it can be repeated on the same cluster.
// With an argument it works on the clusters of ../data.tar.xz instead (the class Stored).
using System.Diagnostics;
using System.Text;
using System.Threading.Channels;
using KvStore.Backup;
using KvStore.Client;
using KvStore.Client.History;
using KvStore.Client.Indexes;
using KvStore.Client.Locks;
using KvStore.Client.Migration;
using KvStore.Client.Recipes;
using KvStore.Client.Standby;
using KvStore.Client.Transactions;
using KvStore.Client.Users;
using KvStore.Collections;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
#if KV_SERVER
using KvStore.Server.Configuration;
using KvStore.Testing;
#endif
using static Checks;

var endpoints = Variable("KVCTL_ENDPOINTS") ?? "http://127.0.0.1:7101";
if (args is [var step, ..])
{
    var stored = new Stored(endpoints);
    await (step switch
    {
        "write" => stored.WriteAsync(), "write-cron" => stored.WriteCronAsync(args[1]), "collection" => stored.ReadCollectionAsync(),
        "delayed" => stored.TakeDelayedAsync(args[1]), "primary" => stored.CheckPrimaryAsync(), _ => throw new ArgumentException(step),
    });
    return Summary();
}

var run = "compat-" + Guid.NewGuid().ToString("N")[..12];
using var whole = new CancellationTokenSource(TimeSpan.FromMinutes(15));
var ct = whole.Token;
await using KvClient admin = Connect(endpoints), client = Connect($"{endpoints};DefaultKeyspace={run}");
try { await admin.Keyspaces.CreateAsync(run, new KvKeyspaceOptions { OwnLocks = true }, ct); }
catch (KvException e) { Console.WriteLine($"FAIL  create a keyspace at {endpoints}: {e.GetType().Name}: {e.Message}"); return 1; }
var waiting = new KvLockOptions { Wait = Patience, TimeToLive = TimeSpan.FromHours(1) };

await Check("a keyspace with its own locks", async () =>
{
    That((await admin.Cluster.MapAsync(ct)).Keyspaces.Single(each => each.Name == run).OwnLocks, "the setting");
    await using var outside = await admin.Locks.AcquireAsync(run, waiting);
    await using var inside = await client.Locks.AcquireAsync(run, waiting);
    Is($"{run}@{run}", inside.Fence.Lock, "the lock's name");
});

await Check("job ids", async () =>
{
    var queue = new KvWorkQueue(client, "mails", new KvWorkQueueOptions { MaxAttempts = 1 });
    Is((true, false), (await queue.TryEnqueueAsync("order-1", "one"), await queue.TryEnqueueAsync(id: "order-1", payload: "copy", delay: TimeSpan.Zero, ct)), "a duplicate");
    await client.RunAsync(async tx => Is((true, false), (await queue.TryEnqueueInAsync(tx, "later", "two", TimeSpan.FromDays(1), ct), await queue.TryEnqueueInAsync(tx, "order-1", "copy")), "in a transaction"));
    await Throws<KvInvalidArgumentException>(() => queue.TryEnqueueAsync("17", "digits"));
    await using (var job = await queue.TakeAsync(waiting))
    {
        Is(("order-1", "one"), (job.Id, Text(job.Payload)), "the job");
        That(await queue.GetStatusAsync() is { Ready: 1, Running: 1, Delayed: 1 }, "the counts");
        Is((false, true, false), (await queue.CancelAsync("order-1"), await queue.CancelAsync("later", ct), await queue.CancelAsync("later")), "cancelling");
        await job.FailAsync("no ink");
    }
    Is((false, true), (await queue.TryEnqueueAsync("order-1", "copy"), await queue.RetryDeadLetterAsync("order-1")), "a dead letter keeps its id");
    await using (var job = await queue.TakeAsync(waiting)) await job.CompleteAsync();
    That(await queue.TryEnqueueAsync("order-1", "again"), "a completed job frees its id");
    IReadOnlyDictionary<string, TimeSpan> ages = await client.Cluster.Diagnostics.GetQueueAgesAsync(ct);
    That(ages.Values.All(age => age >= TimeSpan.Zero), "the ages");
});

await Check("listing, pausing and running cron jobs", async () =>
{
    var clock = new Clock(Day(1));
    var scheduler = new KvScheduler(client, "billing", clock);
    await scheduler.ScheduleAsync("invoices", KvSchedule.Cron("0 3 * * *"), "all");
    Is((true, false), (await scheduler.PauseAsync("invoices", ct), await scheduler.PauseAsync("none")), "paused");
    KvScheduledJob listed = (await All(scheduler.ListAsync(ct))).Single();
    That(listed is { Name: "invoices", Cron: "0 3 * * *", TimeZone: null, IsPaused: true, Attempts: 0, LastRun: null, LastError: null } && listed.NextRun == Day(1, 3) && Text(listed.Payload) == "all", "listed");
    clock.Now = Day(1, 1);
    That(await scheduler.RunNowAsync("invoices", ct), "run now");
    await using (var extra = await scheduler.TakeAsync(waiting)) await extra.CompleteAsync();
    clock.Now = Day(1, 4);
    That(await scheduler.TryTakeAsync() is null && (await All(scheduler.ListAsync())).Single().LastRun == Day(1, 1), "still paused");
    That(await scheduler.ResumeAsync("invoices", ct), "resumed");
    await scheduler.ScheduleAsync("invoices", KvSchedule.Cron("0 5 * * *"));
    await using var due = await scheduler.TakeAsync(waiting);
    Is(Day(1, 3), due.ScheduledFor, "an occurrence that was due before the expression changed");
});

await Check("a hosted scheduler worker", async () =>
{
    var builder = Host.CreateEmptyApplicationBuilder(null);
    var runs = Channel.CreateUnbounded<string>();
    builder.Services.AddSingleton(runs).AddKeyedSingleton<IKvClient>("jobs", client).AddKvStoreSchedulerWorker<Handler>("hosted", (KvSchedulerWorkerOptions options) =>
    {
        That(options is { Concurrency: 1, Client: null } && options.TimeToLive == TimeSpan.FromSeconds(10), "the defaults");
        (options.Concurrency, options.TimeToLive, options.Client) = (2, TimeSpan.FromHours(1), "jobs");
        options.Schedule("once", KvSchedule.Once(Day(1)), payload: "now").Schedule(job: "far", schedule: KvSchedule.Once(Far));
    });
    using var host = builder.Build();
    await host.StartAsync(ct);
    Is("once now", await runs.Reader.ReadAsync(ct), "the run");
    await host.StopAsync(ct);
    Is("1", Text((await client.GetAsync("runs/once"))!.Value.Value), "its effect");
});

await Check("edits and durations", async () =>
{
    await client.PutAsync("bills/1", """{"netTotal":19.90,"term":"P30DT2H","note":"kept"}""", new KvWriteOptions { TimeToLive = TimeSpan.FromHours(1) });
    Is(new Bill(20.90m, new(30, 2, 0, 0)), await client.EditAsync<Bill>("bills/1", bill => bill with { NetTotal = bill.NetTotal + 1 }, ct), "an edit");
    await client.RunAsync(async tx => { await tx.EditAsync<Bill>("bills/1", bill => bill with { NetTotal = bill.NetTotal + 1 }, ct); });
    await client.RunAsync(async tx => { await KvEditExtensions.EditAsync<Bill>(client.WithPrefix("bills/"), tx, "1", bill => bill with { NetTotal = bill.NetTotal + 1 }, ct); });
    var entry = (await client.GetAsync("bills/1"))!.Value;
    That(entry.TimeToLive is not null && new[] { "22.90", "\"P30DT2H\"", "\"kept\"" }.All(Text(entry.Value).Contains), Text(entry.Value));
    Is(null, await client.EditAsync<Bill>("none", bill => bill), "a missing key");
});

await Check("a sealed collection, and its edits", async () =>
{
    var notes = Note.In(client);
    await notes.SealAsync(ct);
    await notes.InsertAsync(new(1, "first"));
    Is("first!", (await notes.EditAsync([1], note => note with { Text = note.Text + "!" }, ct))?.Text, "an edit");
    await client.RunAsync(async tx => { await notes.EditAsync(tx, [1], note => note with { Text = "edited" }, ct); });
    await Note.CompareAsync(client, "edited");
});

await Check("folded and required fields", async () =>
{
    IKvIndexes indexes = client.Indexes;
    await client.PutAsync("u/1", """{"email":"Straße@x"}""");
    await indexes.CreateAsync(new("u/", "email", new KvIndexField("/email") { IsFolded = true, IsRequired = true }) { IsUnique = true });
    That((await indexes.DescribeAsync("u/", "email")).Definition.Fields is [{ IsFolded: true, IsRequired: true }], "described");
    Is(KvErrorReason.UniqueViolation, (await Throws<KvPreconditionFailedException>(async () => await client.PutAsync("u/2", """{"email":"STRASSE@x"}"""))).Reason, "a duplicate");
    Is(KvErrorReason.NotIndexable, (await Throws<KvPreconditionFailedException>(async () => await client.PutAsync("u/2", "{}"))).Reason, "a missing field");
    var age = new KvIndexDefinition("u/", "age", new KvIndexField("/age", KvIndexFieldType.Integer)) { IsEnforced = false };
    await indexes.BeginRestoreAsync(age, ct);
    await indexes.CreateAsync(age);
    Is(1L, (await indexes.VerifyAsync("u/", "age")).RecordsLeftOut, "the records that are left out");
});

await Check("the cluster's runtime and utilization, and the numbers of enums", async () =>
{
    That((await admin.Cluster.StatusAsync(endpoints.Split(',')[0])).RuntimeVersion is { Length: > 0 }, "the runtime");
    That((await admin.Cluster.GetBalanceAsync(ct)).Groups.All(group => group.Utilization >= 0), "the utilization");
    Is(330, (int)Enum.Parse<KvErrorReason>(nameof(KvErrorReason.StandbyLoading)), "StandbyLoading");
});

#if KV_SERVER
await Check("the new settings of embedded nodes, and the keyspaces of a test cluster", async () =>
{
    await using var cluster = await KvTestCluster.StartAsync(new KvTestClusterOptions { ConfigureNode = (KvStoreServerOptions node) => node with { BalanceKeyspaceMebibytes = 0, BalanceUtilizationPercent = 0 } });
    await using KvTestKeyspace one = await cluster.CreateKeyspaceAsync(ct), two = await cluster.CreateKeyspaceAsync();
    await using var application = KvClient.Create(one.ConnectionString);
    await one.Client.PutAsync("a", "1");
    await using KvLock first = await one.Client.Locks.AcquireAsync("a", waiting), second = await two.Client.Locks.AcquireAsync("a", waiting);
    That(await application.GetAsync("a") is not null && await two.Client.GetAsync("a") is null, "separate keys");
});
#endif

await Check("the keyspace is dropped", () => admin.Keyspaces.DropAsync(run, ct));
return Summary();

public sealed record Bill(decimal NetTotal, TimeSpan Term);

public sealed record Note(int Id, string Text)
{
    public static KvCollection<Note> In(IKvOperations keys) => new(keys, "notes", note => [note.Id]);

    /// <summary>A sealed collection has its records, and refuses an index that clients would maintain.</summary>
    public static async Task CompareAsync(IKvOperations keys, string text)
    {
        await Throws<KvException>(() => new KvCollection<Note>(keys, "notes", note => [note.Id], new KvIndex<Note>("text", note => [note.Text])).BuildIndexesAsync());
        Is(text, (await In(keys).GetAsync([1]))?.Text, "the record");
        await In(keys).PutAsync(new(1, text));
        await In(keys).SealAsync();
    }
}

sealed class Handler(Channel<string> runs) : IKvScheduledJobHandler
{
    public async Task HandleAsync(KvJobRun run, CancellationToken cancellationToken)
    {
        await run.CompleteAsync(async tx => await tx.IncrementAsync($"runs/{run.Job}"), cancellationToken);
        runs.Writer.TryWrite($"{run.Job} {Text(run.Payload)}");
    }
}

/// <summary>The workers' clocks decide when a job is due.</summary>
sealed class Clock(DateTimeOffset now) : TimeProvider
{
    public DateTimeOffset Now { get; set; } = now;

    public override DateTimeOffset GetUtcNow() => Now;
}

/// <summary>
/// WriteAsync and WriteCronAsync ran once, with the packages of 0.7.0. ../open runs the other methods with the packages of a later release, in the folder of the unpacked data.
/// </summary>
sealed class Stored(string endpoints)
{
    private static readonly KvLockOptions Century = new() { TimeToLive = TimeSpan.FromDays(36_525), Renewal = KvLockRenewal.None, Wait = Patience };

    private KvClient In(string keyspace, string more = "") => Connect($"{endpoints};DefaultKeyspace={keyspace}{more}");

    /// <summary>The process ends without releasing its job and its permits.</summary>
    public Task WriteAsync() => Check("write", async () =>
    {
        var apps = In("apps");
        await Note.In(apps).SealAsync();
        await Note.In(apps).InsertAsync(new(1, "stored"));
        var queue = new KvWorkQueue(apps, "orders");
        await apps.RunAsync(async tx => { await queue.TryEnqueueInAsync(tx, "held", "by .NET"); });
        var job = await queue.TakeAsync(Century);
        await queue.TryEnqueueAsync("next", "waits");
        var permits = new KvSemaphore(apps, "printers", 3);
        KvLock[] held = [await permits.AcquireAsync(Century), await permits.AcquireAsync(Century)];
        File.WriteAllLines("expected/fences", held.Select(each => each.Fence).Prepend(job.Fence).Select(fence => $"{fence.Lock} {fence.Token}"));
    });

    public Task WriteCronAsync(string keyspace) => Check("write", async () =>
    {
        await using var client = In(keyspace, keyspace == "scoped" ? ";LockScope=Keyspace" : "");
        var (clock, daily) = (new Clock(Day(1)), KvSchedule.Cron("0 0 * * *") with { MissedRuns = KvMissedRuns.RunAll, RetryDelay = TimeSpan.Zero, MaxAttempts = 2 });
        KvScheduler Of(string name) => new(client, name, clock);
        async Task FailAsync(string name) { await using var run = await Of(name).TakeAsync(Century); await run.FailAsync("no ink"); }
        foreach (var name in "changed triggered retry abandoned running".Split(' ')) await Of(name).ScheduleAsync("job", daily);
        await Of("latest").ScheduleAsync("job", daily with { MissedRuns = KvMissedRuns.RunLatest });
        await Of("skip").ScheduleAsync("job", daily with { MissedRuns = KvMissedRuns.Skip });
        await Of("once").ScheduleAsync("job", KvSchedule.Once(Day(5)));
        await Of("billing").ScheduleAsync("paused", daily);
        await Of("billing").PauseAsync("paused");
        clock.Now = Day(1).AddSeconds(7);
        await Of("triggered").PauseAsync("job");
        await Of("triggered").RunNowAsync("job");
        clock.Now = Day(3, 6);
        await Of("changed").ScheduleAsync("job", KvSchedule.Cron("0 12 * * *") with { MissedRuns = KvMissedRuns.RunAll });
        await FailAsync("retry");
        clock.Now = Day(87);
        await Of("zoned").ScheduleAsync("job", KvSchedule.Cron("0 12 * * *", TimeZoneInfo.FindSystemTimeZoneById("Europe/Berlin")) with { MissedRuns = KvMissedRuns.RunAll });
        clock.Now = Far.AddHours(-1);
        await Of("billing").ScheduleAsync("failed", daily with { MaxAttempts = 1 }, "broken");
        clock.Now = Far;
        await FailAsync("billing");
        await Of("billing").ScheduleAsync("invoices", KvSchedule.Cron("0 3 * * *", TimeZoneInfo.FindSystemTimeZoneById("Etc/GMT-1")), "all customers");
        await Of("billing").ScheduleAsync("once", KvSchedule.Once(Far));
    });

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
                var (queue, taken) = (new KvWorkQueue(client, "mails", new KvWorkQueueOptions { Clock = new Clock(now) }), new List<string>());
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
            That(await All(billing.ListFailuresAsync()) is [{ Job: "failed", Attempts: 1, Reason: "no ink" } failure] && failure.ScheduledFor == Far && Text(failure.Payload) == "broken", "the failure");
            That(await All(billing.ListAsync()) is [{ LastError: "no ink" }, { Name: "invoices", TimeZone: "Etc/GMT-1" }, { Cron: null }, { IsPaused: true }], "the list");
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

    /// <summary>The members that only followers and tools call. This must compile, but never runs.</summary>
    public static async Task CompileAsync(IKvClient client, KvMigrations migrations, KvMigrationStatus status, KvEntry entry, CancellationToken token)
    {
        await new KvStandby(client).CloseReplacedAsync(successorClusterId: "id", token);
        await client.Cluster.PrepareRestoreWithEtcdAsync(revision: 1, leases: [], etcdRevisions: new Dictionary<string, ulong>(), token);
        await client.Cluster.Standby.ReplicateLeasesAsync("etcd", fence: 1, batch: 1, new Dictionary<KvLeaseId, TimeSpan>(), token);
        var loader = new KvMigrationLoader(migrations, status);
        await loader.AddAsync(entry, token);
        await loader.FlushAsync(through: 1, token);
        KvSnapshotHold hold = await KvSnapshotHold.PlaceAsync((_, _) => Task.CompletedTask, Patience, TimeProvider.System, warn: _ => { }, token);
        _ = (hold, loader.Status, new KvHistoryHold("name", 2, 1) { PreviousLog = 1 }, new KvClusterRole { ConsistentBatch = 1, ReadableKeyspaces = ["default"] },
            new KvIssuer { Name = "a", Url = "b", Audience = "c", OtherAudiences = ["d"], AcceptsClientId = true, DiscoveryUrl = "e" });
    }
}

static class Checks
{
    public static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);
    public static readonly DateTimeOffset Far = new(2200, 1, 1, 0, 0, 0, TimeSpan.Zero);
    private static int _passed, _failed;

    /// <summary>A time in 2020, from its day of the year.</summary>
    public static DateTimeOffset Day(int day, int hour = 0) => new DateTimeOffset(2020, 1, 1, hour, 0, 0, TimeSpan.Zero).AddDays(day - 1);

    public static async Task<List<T>> All<T>(IAsyncEnumerable<T> items)
    {
        var list = new List<T>();
        await foreach (var item in items) list.Add(item);
        return list;
    }

    public static string? Variable(string name) => Environment.GetEnvironmentVariable(name) is { Length: > 0 } value ? value : null;

    public static string Text(KvBytes bytes) => Encoding.UTF8.GetString(bytes.Span);

    public static KvClient Connect(string endpoints) => KvClient.Create(endpoints,
        new KvClientOptions { Timeout = Patience, ConnectTimeout = Patience, AuthorityFile = Variable("KVCTL_CA"), CertificateFile = Variable("KVCTL_CERT"), KeyFile = Variable("KVCTL_KEY") });

    public static async Task Check(string name, Func<Task> body)
    {
        var clock = Stopwatch.StartNew();
        try
        {
            await body().WaitAsync(TimeSpan.FromSeconds(180));
            _passed++;
            Console.WriteLine($"ok    {name} ({clock.ElapsedMilliseconds} ms)");
        }
        catch (Exception e)
        {
            _failed++;
            Console.WriteLine($"FAIL  {name}: {e.GetType().Name}: {e.Message.ReplaceLineEndings(" ")}");
        }
    }

    public static int Summary()
    {
        Console.WriteLine($"{_passed} passed, {_failed} failed");
        return _failed == 0 ? 0 : 1;
    }

    public static void Is<T>(T expected, T actual, string what)
    {
        if (!EqualityComparer<T>.Default.Equals(expected, actual)) throw new InvalidOperationException($"{what}: expected {expected}, got {actual}");
    }

    public static void That(bool holds, string what)
    {
        if (!holds) throw new InvalidOperationException(what);
    }

    public static async Task<TException> Throws<TException>(Func<Task> body) where TException : Exception
    {
        try { await body(); }
        catch (TException e) { return e; }
        throw new InvalidOperationException($"expected {typeof(TException).Name}, nothing was thrown");
    }
}
