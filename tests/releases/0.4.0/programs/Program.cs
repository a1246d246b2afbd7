// Uses what the packages have gained since 0.3.0. It prints one line for each check, and exits with 1 if one failed.
// The cluster is $KVCTL_ENDPOINTS, else http://127.0.0.1:7101. Every run has a keyspace of its own and drops it, so it can be repeated on the same cluster.
// With the argument "read-stored" it checks the queues in ../data.tar.xz instead (the class Stored).
// The class Handler implements the new interface as a user's code does, so a member that is added to it needs a default body.
using System.Diagnostics;
using System.Text;
using KvStore.Caching;
using KvStore.Client;
using KvStore.Client.Diagnostics;
using KvStore.Client.Recipes;
using KvStore.Client.Transactions;
using KvStore.ServiceDiscovery;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
#if KV_SERVER
using KvStore.Server.Configuration;
using KvStore.Testing;
#endif
using static Checks;

var endpoints = Variable("KVCTL_ENDPOINTS") ?? "http://127.0.0.1:7101";
KvClientOptions Options() { var o = new KvClientOptions(); Configure(o); return o; }
if (args is ["write-stored" or "read-stored"])
{
    await using var apps = KvClient.Create(endpoints + ";DefaultKeyspace=apps", Options());
    await (args[0] == "write-stored" ? new Stored(apps).WriteAsync() : new Stored(apps).ReadAsync());
    return Summary();
}

var run = "compat-" + Guid.NewGuid().ToString("N")[..12];
var connection = $"{endpoints};DefaultKeyspace={run}";
var hour = TimeSpan.FromHours(1);
using var whole = new CancellationTokenSource(TimeSpan.FromMinutes(15));
var ct = whole.Token;

await using var admin = KvClient.Create(endpoints, Options());
await using var client = KvClient.Create(connection, Options());
try { await admin.Keyspaces.CreateAsync(run, null, ct); }
catch (KvException e) { Console.WriteLine($"FAIL  create a keyspace at {endpoints}: {e.GetType().Name}: {e.Message}"); return 1; }

await Check("LoadAsync of a client, a keyspace and a prefix view", async () =>
{
    await client.LoadAsync([.. Enumerable.Range(0, 2000).Select(i => new KvLoadEntry($"load/{i:D4}", $"value {i}"))], ct);
    Is((2000L, "value 1999"), (await client.CountAsync("load/", ct), await client.GetStringAsync("load/1999", ct)), "keys");
    await admin.Keyspace(run).LoadAsync([new("load/0000", "again"), new("load/ttl", "1") { TimeToLive = hour }, new() { Key = "load/version", Value = "1", Version = 7 }], ct);
    That(await client.GetAsync("load/0000", ct) is { ValueText: "again", Version: 2, TimeToLive: null }, "an existing key");
    That(await client.GetAsync("load/ttl", ct) is { TimeToLive.TotalMinutes: > 30 and <= 60 } && await client.GetAsync("load/version", ct) is { Version: 7 }, "TTL and version");
    IKvOperations view = client.WithPrefix("view/");
    var entry = new KvLoadEntry("a", "1");
    await view.LoadAsync([entry]);
    var (key, value) = entry;
    Is(Text(value), await client.GetStringAsync("view/" + Text(key), ct), "a prefix view");
    await Throws<KvInvalidArgumentException>(() => client.LoadAsync([new("b", "1"), new("a", "1")], ct));
    await Throws<KvInvalidArgumentException>(() => client.LoadAsync([new("a", "1"), new("a", "2")], ct));
});

await Check("AddAsync never conflicts, and a hot key loses no write", async () =>
{
    Task Concurrently(KvRunOptions options, Func<IKvTransactionContext, Task> body) => Task.WhenAll(Enumerable.Range(0, 16).Select(_ => client.RunAsync(body, options, ct)));
    await Concurrently(new() { MaxAttempts = 1, Timeout = Patience }, async tx => await tx.AddAsync("hot/added"));
    await Concurrently(new() { ShareCommit = true, Timeout = Patience }, async tx => await tx.IncrementAsync("hot/shared", 2));
    await client.RunAsync(async tx => await tx.AddAsync("hot/added", -6, new KvWriteOptions { TimeToLive = hour }, ct), ct);
    That(await client.GetAsync("hot/added", ct) is { ValueText: "10", TimeToLive: not null } && await client.GetStringAsync("hot/shared", ct) == "32", "sums");
    await Throws<KvPreconditionFailedException>(() => client.RunAsync(async tx => { tx.Put("hot/other", "1"); await tx.AddAsync("load/0001"); }, ct));
    That(!await client.ExistsAsync("hot/other", ct), "a failed addition applies nothing");
});

await Check("a queue: jobs in a transaction, and delays", async () =>
{
    KvWorkQueue At(int hours) => new(client, "delays", new KvWorkQueueOptions { Clock = new FixedClock(hours) });
    await Throws<FormatException>(() => client.RunAsync(async tx => { await At(0).EnqueueAsync(tx, "never"); throw new FormatException(); }, ct));
    var id = await client.RunAsync(async tx => { await At(0).EnqueueAsync(tx, "in an hour", hour, ct); return await At(0).EnqueueAsync(tx, "now"); }, ct);
    await At(0).EnqueueDelayedAsync("in three hours", 3 * hour, ct);
    Is(3L, await At(0).CountAsync(ct), "count");
    await using (var job = await At(0).TakeAsync(null, ct))
    {
        Is((id, "now"), (job.Id, Text(job.Payload)), "the job that is due");
        await job.CompleteAsync(async tx => await tx.AddAsync("mails/sent"), ct);
    }
    Is(("", "in an hour:1", "in three hours:1"), (await Drain(At(0)), await Drain(At(2)), await Drain(At(4))), "delays");
    Is("1", await client.GetStringAsync("mails/sent", ct), "the completion's write");
    await Throws<KvInvalidArgumentException>(() => At(0).EnqueueDelayedAsync("early", -hour, ct));
});

await Check("a queue: retry delays, the attempt limit and dead letters", async () =>
{
    That(new KvWorkQueueOptions() is { MaxAttempts: 10, RetryDelay.TotalSeconds: 1, MaxRetryDelay.TotalMinutes: 5, Clock: null }, "defaults");
    KvWorkQueue At(int hours) => new(client, "retries", new KvWorkQueueOptions { MaxAttempts = 4, RetryDelay = 2 * hour, MaxRetryDelay = 5 * hour, Clock = new FixedClock(hours) });
    var id = await At(0).EnqueueAsync("mail", ct);
    // The delays are 2, 4 and 5 hours. Each job is taken an hour after it is due, and is absent an hour before.
    foreach (var (hours, attempt) in new[] { (0, 1L), (3, 2L), (8, 3L), (14, 4L) })
    {
        if (attempt > 1) Is("", await Drain(At(hours - 2)), $"before attempt {attempt}");
        await using var job = await At(hours).TakeAsync(null, ct);
        Is((id, attempt), (job.Id, job.Attempt), "attempt");
        await job.FailAsync("no paper", ct);
    }
    var queue = At(100);
    KvDeadLetter letter = await queue.ListDeadLettersAsync(ct).SingleAsync(ct);
    Is((id, "mail", 4L, "no paper", 0L), (letter.Id, Text(letter.Payload), letter.Attempts, letter.Reason, await queue.CountAsync(ct)), "dead letter");
    That(await queue.RetryDeadLetterAsync(id, ct) && !await queue.RetryDeadLetterAsync(id, ct) && !await queue.DeleteDeadLetterAsync(id, ct), "retry");
    Is("mail:1", await Drain(queue), "its attempts count from 1");
});

await Check("hosted queue workers", async () =>
{
    That(new KvQueueWorkerOptions() is { Concurrency: 1, TimeToLive.TotalSeconds: 10, Client: null, Queue.MaxAttempts: 10 }, "defaults");
    var builder = Host.CreateEmptyApplicationBuilder(null);
    builder.Services.AddKvStoreClient(connection, Configure).AddKeyedKvStoreClient("other", connection + ";Prefix=other/", Configure);
    builder.Services.AddKvStoreQueueWorker<Handler>("plain")
        .AddKvStoreQueueWorker<Handler>("hosted", o => (o.Concurrency, o.TimeToLive, o.Client, o.Queue) = (2, Patience, "other", new() { MaxAttempts = 2, RetryDelay = TimeSpan.Zero }));
    var (plain, hosted) = (new KvWorkQueue(client, "plain"), new KvWorkQueue(client.WithPrefix("other/"), "hosted"));
    await plain.EnqueueAsync("count", ct);
    foreach (var payload in new[] { "throw", "return", "count" }) await hosted.EnqueueAsync(payload, ct);
    using var host = builder.Build();
    await host.StartAsync(ct);
    await Soon(async () => await plain.CountAsync(ct) + await hosted.CountAsync(ct) == 0, "jobs remain");
    await host.StopAsync(ct);
    var letter = await hosted.ListDeadLettersAsync(ct).SingleAsync(ct);
    Is(("1", "1", "throw", 2L), (await client.GetStringAsync("handled", ct), await client.GetStringAsync("other/handled", ct), Text(letter.Payload), letter.Attempts), "results");
    That(await hosted.DeleteDeadLetterAsync(letter.Id, ct) && !await hosted.ListDeadLettersAsync(ct).AnyAsync(ct), "delete");
});

await Check("errors have a reason", async () =>
{
    async Task<KvErrorReason> ReasonOf(params KvOperation[] operations) => (await Throws<KvException>(async () => await client.Transaction().Then(operations).CommitAsync(ct))).Reason;
    Is(KvErrorReason.DuplicateKey, await ReasonOf(KvOperation.Put("twice", "1"), KvOperation.Put("twice", "2")), "a key that is written twice");
    Is(KvErrorReason.KeyNotFound, await ReasonOf(KvOperation.SetTimeToLive("none", hour)), "a missing key");
});

await Check("the new enums keep their numbers, which compiled programs contain", () =>
{
    static void Has<T>(string members) where T : struct, Enum
    {
        foreach (var member in members.Split(' ').Select(m => m.Split('='))) Is(member[1], Enum.Parse<T>(member[0]).ToString("D"), $"{typeof(T).Name}.{member[0]}");
    }
    Has<KvErrorReason>("None=0 DiskFull=2 LeaseTableFull=3 Stopping=4 Migrating=5 DuplicateKey=6 KeyNotFound=7 AlreadyExists=8 UnknownUser=9 NodeWiped=10 NodeRemoved=11 MemoryFull=12");
    Has<KvEventKind>("None=0 Election=1 Move=2 Membership=3 Repair=4 Stall=5 Node=6 Network=7");
    Has<KvMissingCause>("Failed=0 Unreachable=1 TimedOut=2 OlderRelease=3 Denied=4");
    Has<KvMemoryLevel>("Normal=0 Tight=1 NearlyFull=2 Full=3");
    Has<KvSurvivalGoal>("None=0 Zone=1 Region=2");
    Has<KvTopOrder>("Operations=0 Bytes=1 LockWait=2");
    return Task.CompletedTask;
});

KvDiagnostics diagnostics = admin.Cluster.Diagnostics;
await Check("diagnostics: top", async () =>
{
    var options = new KvTopOptions { Keyspace = run, Prefix = "load/", Depth = 1, Limit = 3, Order = KvTopOrder.Operations, Window = TimeSpan.FromSeconds(30) };
    KvTopReport top = null!;
    await Soon(async () =>
    {
        await Task.WhenAll(Enumerable.Range(0, 50).Select(_ => client.GetAsync("load/0007", ct).AsTask()));
        top = await diagnostics.TopAsync(options, ct);
        return top.Keys.Any(k => k.Key is { IsTruncated: false, Key: { } key } && k.Key.Keyspace == run && Text(key) == "load/0007" && k.Rates.Operations > 0);
    }, "the hot key is not listed");
    That(top is { Keys.Count: <= 3, Total.Operations: > 0, Nodes.Count: > 0, Clients.Count: > 0, Missing.Count: 0 }, "report");
    _ = (top.AreSizesComplete, top.Total.Bytes, top.Total.LockWaits, top.Total.LockWaitSeconds, top.Users.Select(u => (u.Name, u.Rates)).ToList(), top.Nodes.Select(n => (n.Node, n.Rates)).ToList(),
        top.Prefixes.Concat(top.ContendedKeys).Select(p => (p.Key, p.Rates)).ToList(), top.LargestPrefixes.Select(p => (p.Prefix, p.Keys, p.Bytes)).ToList());
    await Throws<KvNotFoundException>(() => diagnostics.TopAsync(new() { Keyspace = run + "-none" }));
});

await Check("diagnostics: slow calls, events and the inspection of nodes", async () =>
{
    var map = await admin.Cluster.MapAsync(ct);
    KvSlowReport slow = await diagnostics.SlowAsync(hour, ct);
    That(slow.Missing.Count == 0 && slow.Nodes.Select(n => (n.Node, n.Threshold, n.SlowCalls)).Count() == map.Nodes.Count, "slow calls");
    _ = (slow.Calls.Select(c => (c.Time, c.Node, c.Group, c.Operation, c.BatchSize, c.Key, c.User, c.Client, c.Error, c.Cause, c.Lock, c.SlowDisks, c.Duration, c.Queue, c.LockWait, c.Sync, c.Replication, c.Apply, c.Other)).ToList(),
        slow.SlowDisks.Select(d => (d.Node, d.Syncs, d.Longest, d.Last, d.IsStalled)).ToList(), slow.HeldLocks.Select(l => (l.Held, l.Holder.Id, l.Holder.Kind, l.Holder.Key, l.Holder.User, l.Holder.Client)).ToList());

    var (elections, _, missing) = await diagnostics.ListEventsAsync(new KvEventFilter { Kinds = [KvEventKind.Election] }, ct);
    That(missing.Count == 0 && elections.Count > 0 && elections.All(e => e is { Kind: KvEventKind.Election, Message.Length: > 0, ReportedBy: > 0 }), "elections");
    KvEvent known = elections.Last(e => e is { Node: not null, Group: not null });
    var filter = new KvEventFilter { Node = known.Node, Group = known.Group, Since = known.Time - hour, Until = known.Time + hour, Limit = 1 };
    That(await diagnostics.ListEventsAsync(filter, ct) is { Events: [var one], Omitted: >= 0, Missing.Count: 0 } && (one.Group == known.Group || one.TargetGroup == known.Group), "a filter");

    KvInspection inspection = await diagnostics.InspectAsync(ct);
    That(inspection.Missing.Count == 0 && inspection.Nodes.Count == map.Nodes.Count, "all nodes answer");
    That(inspection.Nodes.All(n => n is { Map: not null, Metrics.Length: > 0, Log: not null, Settings.Count: > 0, Omissions.Count: 0 }), "the parts of an inspection");
    _ = inspection.Nodes.Select(n => (n.ClockAhead, n.Log!.Select(line => (line.Time, line.Text)).ToList(), n.Status.Replicas.Select(r => r.Corruption).ToList())).ToList();
    That(inspection.Nodes[0].Status is { NotReadyCause: KvErrorReason.None, Memory: { UsedBytes: > 0, LimitBytes: > 0, BytesByUse.Count: > 0 } }, "memory");
    await Soon(async () => (await diagnostics.InspectAsync()).Nodes[0].Status.RoundTrips.Count == map.Nodes.Count - 1, "round trips");
    That(await admin.Cluster.InspectSurvivorAsync(map.Nodes[0].ClientAddress, ct) is { Map.Nodes.Count: > 0, HeldRanges: not null }, "a survivor");
});

await Check("a user's tests can construct the reports, and the new options can be set", () =>
{
    var (node, _, cause, _) = new KvMissingNode(2, "127.0.0.1:7102", KvMissingCause.Unreachable, "refused");
    var list = new KvEventList([new KvEvent(DateTimeOffset.UnixEpoch, KvEventKind.Move, "moved", 1) { Node = node, Group = 1, TargetGroup = 2 }], 0, [new(node, "", cause, "")]);
    That(list is ([(_, KvEventKind.Move, "moved", 1)], 0, [{ Node: 2, Address: "", Cause: KvMissingCause.Unreachable, Detail: "" }]), "events");
    That(new KvRates(1, 2, 3, 4) is (1, 2, 3, 4) && new KvReportedKey("k", null, true) is ("k", null, true) && new KvInspection([], []) is ([], []), "records");
    That(new KvSlowDisk(1, 2, hour, DateTimeOffset.UnixEpoch, true) is (1, 2, _, _, true) && new KvMemoryStatus { Level = KvMemoryLevel.Tight }.Level == KvMemoryLevel.Tight, "disks and memory");
    Is(new KvPlacement { ReadRegions = ["us", "ap"] }, new KvPlacement { ReadRegions = ["ap", "us"] }, "the order of read regions");
    Is((hour, hour, "us"), (new KvCacheOptions { ExtensionTimeout = hour }.ExtensionTimeout, new KvServiceDiscoveryOptions { LookupTimeout = hour }.LookupTimeout, new KvClientOptions { SimulatedRegion = "us" }.SimulatedRegion), "options");
    _ = new Func<ReadOnlyMemory<byte>, CancellationToken, Task>(admin.Users.ImportEtcdAuthAsync);
    return Task.CompletedTask;
});

await Check("placement policies that are refused", async () =>
{
    await Throws<KvPreconditionFailedException>(() => admin.Keyspaces.PlaceAsync(run, new KvPlacement { LeaderRegions = ["nowhere"] }, ct));
    await Throws<KvInvalidArgumentException>(() => admin.Keyspaces.PlaceAsync(run, new KvPlacement { Replicas = 1, LeaderRegions = ["no region!"] }, ct));
    await Throws<KvNotFoundException>(() => admin.Keyspaces.PlaceAsync(run + "-none", null, ct));
    That((await admin.Keyspaces.ListAsync(ct)).Single(s => s.Keyspace.Name == run) is { Keyspace.Placement: null, PlacementViolation: null }, "no policy");
});

#if KV_SERVER
await Check("embedded nodes with the new settings, and a policy with a read replica", async () =>
{
    static string RegionOf(ulong node) => node == 1 ? "eu" : "us";
    await using var cluster = await KvTestCluster.StartAsync(new KvTestClusterOptions
    {
        Nodes = 2, Timeout = 2 * Patience,
        ConfigureNode = node => node with
        {
            Region = RegionOf(node.NodeId), Founders = [.. node.Founders.Select(FounderOptions (f) => f with { Region = RegionOf(f.NodeId) })],
            EtcdBcryptCost = 4, EtcdPasswordsWithoutTls = true, IndexMemoryMebibytes = 64, MemoryMebibytesMax = 0, ReplaceLostNode = false,
            SlowCallHistoryMilliseconds = 250, TestRoundTripMilliseconds = 0, TestJitterMilliseconds = 0, WatchesMax = 100,
        },
    }, ct);
    var kv = cluster.Client;
    Is("eu,us", string.Join(',', (await kv.Cluster.MapAsync(ct)).Nodes.OrderBy(n => n.Id).Select(n => n.Region)), "regions");
    That((await kv.Cluster.Diagnostics.SlowAsync()).Nodes.All(n => n.Threshold.TotalMilliseconds == 250), "the threshold of slow calls");
    await kv.Keyspaces.CreateAsync("near", null, ct);
    var policy = new KvPlacement { LeaderRegions = ["eu"], Survive = KvSurvivalGoal.None, Replicas = 1, ReadRegions = ["us"] };
    Is(policy, (await kv.Keyspaces.PlaceAsync("near", policy, ct)).Placement, "policy");
    await Soon(async () => (await kv.Keyspaces.ListAsync(ct)).Single(s => s.Keyspace.Name == "near") is { Keyspace.Placement: not null, PlacementViolation: null }, "the policy is not met");
    var id = (await kv.Cluster.ListRangesAsync("near", ct))[0].Range.Group;
    var group = (await kv.Cluster.MapAsync(ct)).Groups.Single(g => g.Id == id);
    Is((1, 1UL, 2UL), (group.DesiredVoters, group.Replicas.Single(r => !r.IsReadReplica).Node, group.Replicas.Single(r => r.IsReadReplica).Node), "replicas");
    Is(null, (await kv.Keyspaces.PlaceAsync("near", null)).Placement, "cleared");
});
#endif

await Check("the keyspace is dropped", () => admin.Keyspaces.DropAsync(run, ct));
return Summary();

/// <summary>
/// The stored forms of delayed jobs, retried jobs and dead letters, in the keyspace "apps" of ../data.tar.xz.
/// WriteAsync ran once, with the packages of 0.4.0. ../open runs ReadAsync with the packages of a later release.
/// </summary>
sealed class Stored(KvClient client)
{
    private KvWorkQueue At(int hours) =>
        new(client, "mails", new KvWorkQueueOptions { MaxAttempts = 3, RetryDelay = TimeSpan.FromHours(2), MaxRetryDelay = TimeSpan.FromDays(1), Clock = new FixedClock(hours) });

    public async Task WriteAsync()
    {
        async Task FailAsync(string payload, string reason, params int[] hours)
        {
            await At(hours[0]).EnqueueAsync(payload);
            foreach (var time in hours) await using (var job = await At(time).TakeAsync()) await job.FailAsync(reason);
        }
        await FailAsync("undeliverable", "no such address", -100, -90, -80);
        await FailAsync("too large", "größer als 1 MiB", -70, -60, -50);
        await FailAsync("retried", "no ink", -10, 0);
        await At(0).EnqueueDelayedAsync("delayed", TimeSpan.FromHours(24));
        await client.RunAsync(async tx =>
        {
            await At(0).EnqueueAsync(tx, "ready");
            await At(0).EnqueueAsync(tx, "delayed in a transaction", TimeSpan.FromHours(12));
        });
    }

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
}

/// <summary>Runs checks and prints one line for each.</summary>
static class Checks
{
    public static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);
    private static int _passed, _failed;

    public static string? Variable(string name) => Environment.GetEnvironmentVariable(name) is { Length: > 0 } value ? value : null;

    public static string Text(KvBytes bytes) => Encoding.UTF8.GetString(bytes.Span);

    public static void Configure(KvClientOptions o) =>
        (o.Timeout, o.ConnectTimeout, o.AuthorityFile, o.CertificateFile, o.KeyFile) = (Patience, Patience, Variable("KVCTL_CA"), Variable("KVCTL_CERT"), Variable("KVCTL_KEY"));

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

    public static async Task Soon(Func<Task<bool>> holds, string what)
    {
        for (var clock = Stopwatch.StartNew(); !await holds(); await Task.Delay(100)) That(clock.Elapsed < Patience, what);
    }

    /// <summary>Completes the jobs that are due, and returns them as PAYLOAD:ATTEMPT in the order of their payloads.</summary>
    public static async Task<string> Drain(KvWorkQueue queue)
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

/// <summary>A clock that stands some hours after a fixed time, so that no check depends on the date.</summary>
sealed class FixedClock(int hours) : TimeProvider
{
    public override DateTimeOffset GetUtcNow() => new DateTimeOffset(2030, 1, 1, 0, 0, 0, TimeSpan.Zero).AddHours(hours);
}

/// <summary>Implements only the members that have no body in the interface.</summary>
sealed class Handler : IKvJobHandler
{
    Task IKvJobHandler.HandleAsync(KvWorkItem job, CancellationToken cancellationToken) => Text(job.Payload) switch
    {
        "throw" => throw new FormatException(),
        "count" => job.CompleteAsync(async tx => await tx.AddAsync("handled"), cancellationToken),
        _ => Task.CompletedTask,
    };
}
