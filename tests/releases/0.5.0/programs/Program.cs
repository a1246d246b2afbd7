// Uses what the packages have gained since 0.4.0. It prints one line for each check, and exits with 1 if one failed.
// The cluster is $KVCTL_ENDPOINTS, else http://127.0.0.1:7101. Every run has keyspaces of its own and drops them, so it can be repeated on the same cluster.
// With the argument "read-stored" it checks the data in ../data.tar.xz instead (the class Stored). With "read-restored" it checks a restore of that data.
using System.Diagnostics;
using System.Text;
using KvStore.Backup;
using KvStore.Client;
using KvStore.Client.Locks;
using KvStore.Client.Recipes;
using KvStore.Client.Transactions;
using KvStore.Collections;
#if KV_SERVER
using KvStore.Server.Configuration;
#endif
using static Checks;

var endpoints = Variable("KVCTL_ENDPOINTS") ?? "http://127.0.0.1:7101";
KvClientOptions Options() { var o = new KvClientOptions(); Configure(o); return o; }
if (args is ["write-stored" or "read-stored" or "read-restored"])
{
    // This client is never disposed, so that the locks of WriteAsync stay held.
    var apps = KvClient.Create(endpoints + ";DefaultKeyspace=apps;LockScope=Keyspace", Options());
    if (args[0] == "write-stored") await new Stored(apps).WriteAsync();
    else await new Stored(apps).ReadDataAsync();
    if (args[0] == "read-stored") await new Stored(apps).ReadLocksAsync(KvClient.Create(endpoints + ";DefaultKeyspace=apps;LockScope=Cluster", Options()));
    return Summary();
}

var run = "compat-" + Guid.NewGuid().ToString("N")[..12];
var hour = TimeSpan.FromHours(1);
using var whole = new CancellationTokenSource(TimeSpan.FromMinutes(15));
var ct = whole.Token;

await using var admin = KvClient.Create(endpoints, Options());
await using var client = KvClient.Create($"{endpoints};DefaultKeyspace={run};LockScope=Keyspace", Options());
try { foreach (var name in new[] { run, run + "-b" }) await admin.Keyspaces.CreateAsync(name, null, ct); }
catch (KvException e) { Console.WriteLine($"FAIL  create a keyspace at {endpoints}: {e.GetType().Name}: {e.Message}"); return 1; }
async Task<KvErrorReason> ReasonOf(string key, KvUpdate update) => (await Throws<KvException>(async () => await client.UpdateAsync(key, update))).Reason;

await Check("updates: increments with bounds, minimum and maximum", async () =>
{
    KvUpdateResult first = await client.UpdateAsync("stock", KvUpdate.Increment(5), null, ct);
    var (key, value, number, changed) = first;
    Is(("stock", "5", 5L, true, (await client.GetAsync("stock", ct))!.Value.ModRevision), (Text(key), Text(value), number, changed, first.Revision), "a missing key counts as 0");
    Is((3L, 4L), ((await client.UpdateAsync("stock", KvUpdate.Increment(-2, minimum: 0))).Number, (await client.UpdateAsync("stock", KvUpdate.Increment(maximum: 4))).Number), "within bounds");
    var refused = await Throws<KvPreconditionFailedException>(async () => await client.UpdateAsync("stock", KvUpdate.Increment(delta: -5, minimum: 0)));
    Is((KvErrorReason.OutOfBounds, (long?)4), (refused.Reason, refused.CurrentValue), "out of bounds");
    That(await client.UpdateAsync("low", KvUpdate.KeepMinimum(7)) is { Number: 7, Changed: true } && await client.UpdateAsync("low", KvUpdate.KeepMinimum(9)) is { Number: 7, Changed: false }, "minimum");
    That(await client.UpdateAsync("low", KvUpdate.KeepMaximum(9)) is { Number: 9, Changed: true } && await client.GetAsync("low", ct) is { Version: 2 }, "maximum, and no write without a change");
    await client.PutAsync("text", "five");
    await client.PutAsync("full", long.MaxValue.ToString());
    Is((KvErrorReason.NotAnInteger, KvErrorReason.Overflow), (await ReasonOf("text", KvUpdate.Increment()), await ReasonOf("full", KvUpdate.Increment())), "reasons");
    await Task.WhenAll(Enumerable.Range(0, 32).Select(_ => client.UpdateAsync("hot", KvUpdate.Increment()).AsTask()));
    Is("32", await client.GetStringAsync("hot", new KvReadOptions(), ct), "concurrent updates");
});

await Check("updates: numbered puts, JSON patches and TTLs", async () =>
{
    Is("log/entry/00000000000000000001", Text((await client.UpdateAsync("log/last", KvUpdate.NumberedPut("log/entry/", "a"))).Key), "the first number");
    Is(3L, (await client.UpdateAsync("log/last", KvUpdate.NumberedPut("log/entry/", "b", "c"))).Number, "two values");
    Is("a,b,c", string.Join(',', await client.ScanAsync("log/entry/").Select(e => e.ValueText).ToListAsync(ct)), "entries");
    await client.PutAsync("log/last", "0");
    Is(KvErrorReason.AlreadyExists, await ReasonOf("log/last", KvUpdate.NumberedPut("log/entry/", "again")), "a counter that was reset");

    Is("""{"a":1}""", Text((await client.UpdateAsync("created", KvUpdate.JsonMergePatch("""{"a":1}"""))).Value), "a merge patch creates the document");
    await client.PutAsync("doc", """{ "a" : 1.50, "b" : [1], "c" : 0 }""");
    await client.UpdateAsync("doc", KvUpdate.JsonMergePatch("""{"c":null}"""));
    var patched = await client.UpdateAsync("doc", KvUpdate.JsonPatch("""[{"op":"test","path":"/a","value":1.5},{"op":"add","path":"/b/-","value":2}]"""));
    Is("""{ "a" : 1.50, "b" : [1,2] }""", Text(patched.Value), "the rest stays byte for byte");
    Is((KvErrorReason.PatchTestFailed, KvErrorReason.PatchPathNotFound, KvErrorReason.InvalidPatch, KvErrorReason.NotJson, KvErrorReason.KeyNotFound),
        (await ReasonOf("doc", KvUpdate.JsonPatch("""[{"op":"test","path":"/a","value":2}]""")), await ReasonOf("doc", KvUpdate.JsonPatch("""[{"op":"remove","path":"/z"}]""")),
            await ReasonOf("doc", KvUpdate.JsonPatch("""[{"op":"jump"}]""")), await ReasonOf("text", KvUpdate.JsonMergePatch("{}")), await ReasonOf("none", KvUpdate.JsonPatch("[]"))), "reasons");

    await client.UpdateAsync("window", KvUpdate.Increment().WithInitialTimeToLive(10 * hour));
    await client.UpdateAsync("window", KvUpdate.Increment().WithInitialTimeToLive(100 * hour));
    That(await client.GetAsync("window", ct) is { ValueText: "2", TimeToLive.TotalHours: > 5 and <= 10 }, "the initial TTL is kept");
    await client.UpdateAsync("window", KvUpdate.Increment(), new KvWriteOptions { TimeToLive = 100 * hour }, ct);
    That(await client.GetAsync("window", ct) is { TimeToLive.TotalHours: > 50 }, "a new TTL");
});

await Check("updates and integer conditions in transactions", async () =>
{
    await client.PutAsync("seats/free", "10");
    var result = await client.Transaction().When(KvCompare.IntegerValue("seats/free").GreaterThan(9), KvCompare.IntegerValue(KvRange.Prefix("seats/")).LessThan(11))
        .Then(KvOperation.Increment("seats/free", -2), KvOperation.Update("sales/last", KvUpdate.NumberedPut("sales/entry/", "two")), KvOperation.Increment("visits")).CommitAsync(ct);
    Is((true, 8L, "sales/entry/00000000000000000001", 1L), (result.Succeeded, result.Update(0).Number, Text(result.Update(1).Key), result.Update(2).Number), "results");
    var refused = await Throws<KvPreconditionFailedException>(() => client.RunAsync(async tx =>
    {
        tx.Put("sales/other", "1");
        await tx.UpdateAsync("seats/free", KvUpdate.Increment(-9, minimum: 0), null, ct);
    }, ct));
    That(refused.Reason == KvErrorReason.OutOfBounds && !await client.ExistsAsync("sales/other", ct), "a refused update fails its transaction");
    await client.RunAsync(tx => tx.Put("plain", "1"));
    await client.RunAsync(tx => tx.Put("plain/token", "1"), ct);
    Is((2L, 7, 8), (await client.RunAsync(tx => tx.IncrementAsync("plain")), await client.RunAsync(tx => 7), await client.RunAsync(tx => 8, ct)), "bodies that are not async");
    Is(("2", "1"), (await client.GetStringAsync("plain", ct), await client.GetStringAsync("plain/token", ct)), "their writes");
});

await Check("typed values: several keys, plain values and tuples", async () =>
{
    await client.PutAsync(KvKey.Of("people", 1), new Customer(1, "ann@example.com", "Oslo"));
    await client.PutAsync("people/pair", (Name: "bob", Age: 41));
    KvKey[] keys = [KvKey.Of("people", 1), KvKey.Of("people", 2)];
    string[] texts = [.. keys.Select(k => k.ToString())];
    KvBytes[] bytes = [.. keys.Select(k => (KvBytes)k)];
    foreach (var found in new[]
    {
        await client.GetAsync<Customer>(keys, ct), await client.GetAsync<Customer>(texts, ct), await client.GetAsync<Customer>(bytes, ct),
        await client.GetAsync<Customer>(keys), await client.GetAsync<Customer>(texts, new KvReadOptions()), await client.GetAsync<Customer>(bytes, new KvReadOptions(), ct),
        await client.RunAsync(tx => tx.GetAsync<Customer>(keys)), await client.RunAsync(tx => tx.GetAsync<Customer>(texts, ct)), await client.RunAsync(tx => tx.GetAsync<Customer>(bytes, ct)),
    }) That(found is [{ Value.City: "Oslo" }, null], "one entry for each key");
    Is(("bob", 41), await client.GetValueAsync<(string, int)>("people/pair", new KvReadOptions(), ct), "a tuple");
    Is("Rome", client.Deserialize<Customer>(client.Serialize(new Customer(2, "", "Rome"))).City, "Deserialize");
});

await Check("tuple keys: the new types have the documented encoding", () =>
{
    foreach (var (key, text) in Stored.Tuples) Is(text, key.ToString(), "encoding");
    var parsed = KvKey.Parse(KvKey.Of("t", new DateOnly(2026, 3, 1), 19.90m, DayOfWeek.Friday));
    Is((KvKeyPartKind.Date, new DateOnly(2026, 3, 1), KvKeyPartKind.Decimal, 19.9m, DayOfWeek.Friday), (parsed[1].Kind, parsed[1].AsDate(), parsed[2].Kind, parsed[2].AsDecimal(), parsed[3].AsEnum<DayOfWeek>()), "parts");
    return Task.CompletedTask;
});

await Check("pages with cursors", async () =>
{
    for (var i = 1; i <= 5; i++) await client.PutAsync($"page/{i}", i);
    static string Values(KvPage<KvEntry> page) => string.Concat(page.Items.Select(e => e.ValueText));
    var first = await client.ScanPageAsync("page/", size: 3);
    var (items, cursor) = await client.ScanPageAsync(KvRange.Prefix("page/"), 3, first.NextCursor, null, ct);
    Is(("123", "45", null), (Values(first), Values(new(items, cursor)), cursor), "two pages");
    Is(first.NextCursor, Uri.EscapeDataString(first.NextCursor!), "a cursor is safe in a URL");
    var backwards = new KvScanOptions { Order = KvScanOrder.Descending };
    Is((5, 4), ((await client.ScanPageAsync<int>("page/", 1, options: backwards)).Items[0].Value, (await client.ScanPageAsync<int>(KvRange.Prefix("page/"), 1, first.NextCursor)).Items[0].Value), "typed pages");
    Is(("45", "12", 1, 1), await client.RunAsync(async tx => (Values(await tx.ScanPageAsync("page/", 9, first.NextCursor)), Values(await tx.ScanPageAsync(KvRange.Prefix("page/"), 2)),
        (await tx.ScanPageAsync<int>("page/", 1)).Items[0].Value, (await tx.ScanPageAsync<int>(KvRange.Prefix("page/"), 1)).Items[0].Value), ct), "in a transaction");
    await Throws<KvInvalidArgumentException>(() => client.ScanPageAsync("people/", 3, first.NextCursor));
    await Throws<KvInvalidArgumentException>(() => client.ScanPageAsync("page/", 3, first.NextCursor, backwards));
});

await Check("collections: writes, unique indexes and queries", async () =>
{
    var customers = new KvCollection<Customer>(client, "customers", c => [c.Id], Customer.ByEmail, Customer.ByCity);
    That(Customer.ByEmail is { Name: "email", IsUnique: true } && new KvCollectionQuery() is { Size: 100, Order: KvScanOrder.Ascending, Equal: [], Cursor: null }, "declarations");
    for (var id = 1; id <= 5; id++) await customers.InsertAsync(new(id, $"{id}@example.com", id == 5 ? null : "Oslo"), ct);
    Is((2, 3, 4), ((await customers.GetAsync([2], ct))!.Id, (await customers.FindAsync(Customer.ByEmail, ["3@example.com"], ct))!.Id, (await client.GetValueAsync<Customer>(KvKey.Of("customers", 4), ct))!.Id), "reads");
    var duplicate = await Throws<KvUniqueViolationException>(() => customers.PutAsync(new(6, "1@example.com", "Rome"), ct));
    That(duplicate is { Index: "email", Values: [var email] } && email.Equals((KvKeyPart)"1@example.com") && await customers.GetAsync([6]) is null, "a duplicate");
    await Throws<KvUniqueViolationException>(() => customers.InsertAsync(new(1, "new@example.com", "Rome")));
    async Task<string> Query(KvCollectionQuery query) => Ids(await customers.QueryAsync(Customer.ByCity, query, ct));
    var page = await customers.QueryAsync(Customer.ByCity, new() { Equal = ["Oslo"], Order = KvScanOrder.Descending, Size = 3 });
    Is(("4,3,2", "1"), (Ids(page), await Query(new() { Equal = ["Oslo"], Order = KvScanOrder.Descending, Size = 3, Cursor = page.NextCursor })), "pages of an index");
    Is(("2,3", "2,3"), (await Query(new() { Equal = ["Oslo"], From = 2, Through = 3 }), Ids(await customers.ListAsync(new() { After = 1, Before = 4 }, ct))), "bounds");
    await client.RunAsync(async tx =>
    {
        await customers.PutAsync(tx, (await customers.GetAsync(tx, [1], ct))! with { Email = "ann@example.org" }, ct);
        await customers.InsertAsync(tx, new(6, "1@example.com", "Rome"), ct);
        That(await customers.DeleteAsync(tx, [2], ct), "a deletion in a transaction");
    }, ct);
    Is(("1,3,4,5,6", "1,3,4,6", 6), await client.RunAsync(async tx =>
        (Ids(await customers.ListAsync(tx)), Ids(await customers.QueryAsync(tx, Customer.ByCity)), (await customers.FindAsync(tx, Customer.ByEmail, ["1@example.com"]))!.Id), ct), "after a transaction");
    That(await customers.DeleteAsync([6], ct) && !await customers.DeleteAsync([6]) && await customers.FindAsync(Customer.ByEmail, ["1@example.com"]) is null, "a deletion");
    That(new KvUniqueViolationException("m", "i", [1]) is { Index: "i", Values.Count: 1 } and Exception thrown && thrown is not KvException, "the exception");
});

await Check("collections: an index is built and dropped", async () =>
{
    var (before, after) = (new KvCollection<Customer>(client, "later", c => [c.Id]), new KvCollection<Customer>(client, "later", c => [c.Id], Customer.ByCity));
    await before.PutAsync(new(1, "", "Oslo"), ct);
    await Throws<KvPreconditionFailedException>(() => after.QueryAsync(Customer.ByCity));
    await after.BuildIndexesAsync(ct);
    Is("1", Ids(await after.QueryAsync(Customer.ByCity, new() { Equal = ["Oslo"] })), "the built index");
    await Throws<KvPreconditionFailedException>(() => before.PutAsync(new(2, "", "Oslo")));
    await before.DropIndexAsync("city", ct);
    await before.PutAsync(new(2, "", "Oslo"), ct);
});

await Check("queues: names, status, the oldest job, and all dead letters", async () =>
{
    var clock = new FixedClock();
    var queue = new KvWorkQueue(client, "mails", new KvWorkQueueOptions { MaxAttempts = 1, Clock = clock });
    That(await queue.GetStatusAsync(ct) is null && await queue.PeekOldestAsync(ct) is null, "a queue that was never used");
    async Task FailAsync() { await using var job = await queue.TakeAsync(null, ct); await job.FailAsync("no ink"); }
    for (var i = 0; i < 2; i++) { await queue.EnqueueAsync("dead", ct); await FailAsync(); }
    var id = await queue.EnqueueDelayedAsync("later", hour, ct);
    await queue.EnqueueAsync("now", ct);
    That(await queue.GetStatusAsync(ct) is { Ready: 1, Delayed: 1, DeadLetters: 2 }, "status");
    KvQueuedJob oldest = (await queue.PeekOldestAsync(ct))!;
    Is((id, "later", 0L, (DateTimeOffset?)clock.GetUtcNow() + hour), (oldest.Id, Text(oldest.Payload), oldest.Attempts, oldest.DueAt), "the oldest job");
    Is(("mails", 2L), (string.Join(',', await KvWorkQueue.ListNamesAsync(client, ct).ToListAsync(ct)), await queue.RetryAllDeadLettersAsync(ct)), "names and retries");
    await FailAsync();
    That(await queue.DeleteAllDeadLettersAsync(ct) == 1 && await queue.GetStatusAsync() is { Ready: 2, Delayed: 1, DeadLetters: 0 }, "deletion");
    await client.RunAsync(tx => new KvWorkQueue(client.WithPrefix("app/"), "mails").EnqueueAsync(tx, "prefixed"), ct);
    Is(1L, await new KvWorkQueue(client.WithPrefix("app/"), "mails").CountAsync(ct), "a job in a transaction has the prefix of its queue");
    await Throws<KvInvalidArgumentException>(() => client.WithKeyspace(run + "-b").RunAsync(tx => queue.EnqueueAsync(tx, "elsewhere")));
});

await Check("views of a keyspace, the scope of locks, and the list of locks", async () =>
{
    IKvClient other = ((IKvClient)client).WithKeyspace(run + "-b");
    await other.PutAsync("viewed", "b");
    Is(("b", null), (await admin.Keyspace(run + "-b").GetStringAsync("viewed", ct), await client.GetStringAsync("viewed", ct)), "the view's keyspace");
    Is((null, KvLockScope.Keyspace), (new KvClientOptions().LockScope, KvClientOptions.Parse("127.0.0.1:1;LockScope=Keyspace").LockScope), "the setting");
    await using var held = await client.Locks.AcquireAsync(run, new KvLockOptions { TimeToLive = hour }, ct);
    await using var beside = await other.Locks.TryAcquireAsync(run, new KvLockOptions { TimeToLive = hour }, ct);
    That(beside is not null && await admin.Locks.TryAcquireAsync($"{run}@{run}", ct) is null, "a lock outside the keyspace default is named NAME@KEYSPACE");
    await client.PutAsync("fenced", "1", new KvWriteOptions { Fence = held }, ct);
    That(await ((IKvLocks)admin.Locks).ListAsync(ct).AnyAsync(l => l.Name == $"{run}@{run}" && l.FencingToken == held.FencingToken && l.Holder is not null, ct), "the list of locks");
});

await Check("backups, unordered reads and the state of keyspaces", async () =>
{
    var directory = Directory.CreateTempSubdirectory();
    try
    {
        using var store = new KvBackupStore(directory.FullName);
        var backup = await store.CreateBackupAsync(admin, new KvBackupOptions { Keyspaces = [run], AllowPartial = true }, ct);
        That(backup.MissingKeyspaces.Count == 0, "no keyspace is missing");
    }
    finally { directory.Delete(true); }
    var map = await admin.Cluster.MapAsync(ct);
    List<KvEntry> entries = [];
    foreach (var range in map.Ranges.Where(r => r.Keyspace == run))
        await foreach (var part in admin.Cluster.ReadRangeUnorderedAsync(range, revision: 0, resume: default, ct)) { entries.AddRange(part.Entries); _ = part.Resume; }
    Is((await client.CountAsync("", ct), entries.Count), (entries.Count, entries.DistinctBy(e => e.KeyText).Count()), "each key once");
    That((await admin.Keyspaces.ListAsync(ct)).Single(s => s.Keyspace.Name == run) is { IsLost: false, Outage: null } && !map.Groups.Any(g => g.Replicas.Any(r => r.IsLost)), "nothing is lost");
    _ = (map.Groups.Select(g => g.IsUnreachable).ToList(), await admin.Leases.ListInGroupAsync(map.Groups[^1].Id, ct).CountAsync(ct));
    _ = new Func<string, ulong, IEnumerable<ulong>, IEnumerable<string>, CancellationToken, Task>(admin.Cluster.TakeOverAbandoningAsync);
});

await Check("the new enum members keep their numbers, which compiled programs contain", () =>
{
    static void Has<T>(string members) where T : struct, Enum
    {
        foreach (var member in members.Split(' ').Select(m => m.Split('='))) Is(member[1], Enum.Parse<T>(member[0]).ToString("D"), $"{typeof(T).Name}.{member[0]}");
    }
    Has<KvErrorReason>("ClusterVersionTooLow=13 SessionElsewhere=14 IdempotencyKeyReused=30 NotAnInteger=40 Overflow=41 OutOfBounds=42 NotJson=43 InvalidPatch=44 PatchTestFailed=45 "
        + "PatchPathNotFound=46 JsonTooLarge=47 JsonTooDeep=48 TooManyPatchOperations=49 UpdatesTooLarge=50");
    Has<KvKeyPartKind>("Date=7 Decimal=8");
    Has<KvLockScope>("Cluster=0 Keyspace=1");
    return Task.CompletedTask;
});

#if KV_SERVER
await Check("the new settings of embedded nodes, and their defaults", () =>
{
    var settings = new KvStoreServerOptions();
    That(settings is { HttpApiEnabled: true, CompressLogFiles: true, CompressBetweenRegions: true, BackgroundRateMebibytesMax: 0 }, "defaults");
    _ = settings with { HttpApiEnabled = false, CompressLogFiles = false, CompressBetweenRegions = false, BackgroundRateMebibytesMax = 10, RecordCacheMebibytes = 0 };
    return Task.CompletedTask;
});
#endif

await Check("the keyspaces are dropped", async () => { foreach (var name in new[] { run, run + "-b" }) await admin.Keyspaces.DropAsync(name, ct); });
return Summary();

sealed record Customer(int Id, string Email, string? City)
{
    public static readonly KvIndex<Customer> ByEmail = new("email", c => [c.Email]) { IsUnique = true };
    public static readonly KvIndex<Customer> ByCity = new("city", c => c.City is null ? [] : [c.City, c.Id]);
}

/// <summary>
/// The stored forms of collections, cursors, tuple keys and recipes, in the keyspace "apps" of ../data.tar.xz. The client has LockScope=Keyspace.
/// WriteAsync ran once, with the packages of 0.5.0. ../open runs the other methods with the packages of a later release.
/// </summary>
sealed class Stored(KvClient client)
{
    /// <summary>One key of each new type, with its text from docs/internals/formats/tuple-keys.md, in ascending order.</summary>
    public static readonly (KvKey Key, string Text)[] Tuples =
    [
        (KvKey.Of("tuples", new DateOnly(2026, 3, 1)), "tuples/d:2026-03-01#"), (KvKey.Of("tuples", TimeSpan.FromTicks(-10)), "tuples/i:Y89#"), (KvKey.Of("tuples", DayOfWeek.Friday), "tuples/i:a5#"),
        (KvKey.Of("tuples", (byte)255), "tuples/i:c255#"), (KvKey.Of("tuples", (ushort)65535), "tuples/i:e65535#"), (KvKey.Of("tuples", new TimeOnly(0, 0, 1)), "tuples/i:h10000000#"),
        (KvKey.Of("tuples", decimal.MinValue), "tuples/n:>20771837485735662406456049664#"), (KvKey.Of("tuples", -1.25m), "tuples/n:Z7.75#"), (KvKey.Of("tuples", 19.90m), "tuples/n:b19.9#"),
        (KvKey.Of("tuples", '#'), "tuples/s:%23#"), (KvKey.Of("tuples", new DateTime(2026, 3, 1, 12, 0, 0, DateTimeKind.Unspecified)), "tuples/t:2026-03-01T12:00:00.0000000Z#"),
    ];

    private static readonly TimeSpan Century = TimeSpan.FromDays(36500);
    private static readonly KvLockOptions Held = new() { TimeToLive = Century };
    private static readonly KvCollectionQuery InOslo = new() { Equal = ["Oslo"], Size = 2 };
    private readonly KvCollection<Customer> _customers = new(client, "customers", c => [c.Id], Customer.ByEmail, Customer.ByCity);
    // The index "email" of the collection "guests" is half built: its build stopped at a duplicate, after the last 200 of 250 records.
    private readonly KvCollection<Customer> _oldGuests = new(client, "guests", c => [c.Id]), _guests = new(client, "guests", c => [c.Id], Customer.ByEmail);
    private readonly KvWorkQueue _queue = new(client, "mails");
    private readonly KvEventStream _stream = new(client, "sales");
    private readonly KvRateLimiter _limiter = new(client, "sms", 5, Century);

    public async Task WriteAsync()
    {
        for (var id = 1; id <= 9; id++) await _customers.PutAsync(new(id, $"{id}@example.com", (id % 3) switch { 0 => null, 1 => "Oslo", _ => "São Paulo" }));
        await _customers.PutAsync(new(2, "moved@example.com", "Oslo"));
        await _customers.DeleteAsync([5]);
        await client.RunAsync(async tx => { for (var id = 1; id <= 250; id++) await _oldGuests.PutAsync(tx, new(id, $"{(id == 7 ? 240 : id)}@example.com", null)); });
        await Throws<KvUniqueViolationException>(() => _guests.BuildIndexesAsync());
        await client.PutAsync("kept/query", (await _customers.QueryAsync(Customer.ByCity, InOslo)).NextCursor!);
        foreach (var (key, text) in Tuples) await client.PutAsync(key, text);
        await client.PutAsync("kept/scan", (await client.ScanPageAsync("tuples/", 2, null, new() { Order = KvScanOrder.Descending })).NextCursor!);
        await client.PutAsync("kept/pair", (Name: "ann", Age: 41));

        await _stream.AppendAsync(["one", "two"]);
        await _stream.AppendAsync(["three"]);
        for (var i = 0; i < 3; i++) await _limiter.TryAcquireAsync();
        foreach (var payload in new[] { "claimed", "waiting" }) await _queue.EnqueueAsync(payload);
        Is("claimed", Text((await _queue.TakeAsync(Held)).Payload), "the first job");
        await using (var first = await client.Locks.AcquireAsync("report")) await client.PutAsync("kept/old-token", first.FencingToken.ToString());
        await client.PutAsync("kept/token", (await client.Locks.AcquireAsync("report", Held)).FencingToken.ToString());
        await new KvSemaphore(client, "printer", 1).AcquireAsync(Held);
    }

    /// <summary>Checks what a backup contains too.</summary>
    public async Task ReadDataAsync()
    {
        await Check("a stored collection and its indexes", async () =>
        {
            Is(("1,2,3,4,6,7,8,9", "1,2,4,7,8"), (Ids(await _customers.ListAsync()), Ids(await _customers.QueryAsync(Customer.ByCity))), "records");
            That(await _customers.FindAsync(Customer.ByEmail, ["moved@example.com"]) is (2, _, "Oslo") && await _customers.FindAsync(Customer.ByEmail, ["2@example.com"]) is null, "the unique index");
            var cursor = await client.GetStringAsync("kept/query");
            Is("4,7", Ids(await _customers.QueryAsync(Customer.ByCity, new() { Equal = InOslo.Equal, Cursor = cursor })), "a stored cursor");
            await Throws<KvUniqueViolationException>(() => _customers.PutAsync(new(10, "9@example.com", null)));
            await _customers.PutAsync(new(1, "5@example.com", "São Paulo"));
            Is(("2,4,7,1,8", 0L), (Ids(await _customers.QueryAsync(Customer.ByCity)), await client.CountAsync(KvKey.Of("customers.index.email", "1@example.com"))), "a write replaces the stored entries");
        });

        await Check("a half-built index is enforced, and its build resumes", async () =>
        {
            await Throws<KvPreconditionFailedException>(() => _guests.QueryAsync(Customer.ByEmail));
            await Throws<KvPreconditionFailedException>(() => _oldGuests.PutAsync(new(251, "251@example.com", null)));
            await Throws<KvUniqueViolationException>(() => _guests.BuildIndexesAsync());
            await _guests.PutAsync(new(7, "7@example.com", null));
            await _guests.BuildIndexesAsync();
            Is((250, 240), ((await _guests.QueryAsync(Customer.ByEmail, new() { Size = 1000 })).Items.Count, (await _guests.FindAsync(Customer.ByEmail, ["240@example.com"]))?.Id), "the finished index");
        });

        await Check("stored tuple keys, tuple values and cursors", async () =>
        {
            foreach (var (key, text) in Tuples) Is(text, await client.GetStringAsync(key), "a key");
            Is(string.Join(' ', Tuples.Select(t => t.Text)), string.Join(' ', await client.ScanAsync("tuples/").Select(e => KvKey.Parse(e.Key).ToString()).ToListAsync()), "their order");
            var page = await client.ScanPageAsync("tuples/", 2, await client.GetStringAsync("kept/scan"), new() { Order = KvScanOrder.Descending });
            Is((19.9m, -1.25m), (KvKey.Parse(page.Items[0].Key)[1].AsDecimal(), KvKey.Parse(page.Items[1].Key)[1].AsDecimal()), "a stored cursor");
            Is(("ann", 41), await client.GetValueAsync<(string, int)>("kept/pair"), "a tuple value");
        });

        await Check("a stream that numbered puts have written", async () =>
        {
            Is(4L, await _stream.AppendAsync(["four"], expectedVersion: 3), "the next version");
            Is("one,two,three,four", string.Join(',', await _stream.ReadAsync().Select(e => Text(e.Data)).ToListAsync()), "events");
        });
    }

    /// <summary>Checks what depends on locks and on the ids of leases, which a restore does not keep.</summary>
    /// <param name="unscoped">A client of the same keyspace with LockScope=Cluster.</param>
    public Task ReadLocksAsync(KvClient unscoped) => Check("the locks of a keyspace are still held under their names, and a window is still open", async () =>
    {
        var (old, token) = (ulong.Parse((await client.GetStringAsync("kept/old-token"))!), ulong.Parse((await client.GetStringAsync("kept/token"))!));
        That(await client.Locks.TryAcquireAsync("report") is null && (await unscoped.Locks.DescribeAsync("report@apps")).FencingToken == token, "the lock");
        await using (var other = await unscoped.Locks.TryAcquireAsync("report")) That(other is not null, "the cluster's lock of that name is free");
        // The lock was acquired again after the old token's release.
        await Throws<KvFencedException>(async () => await client.PutAsync("kept/fenced", "late", new KvWriteOptions { Fence = new KvFence("report@apps", old) }));
        await client.PutAsync("kept/fenced", "yes", new KvWriteOptions { Fence = new KvFence("report@apps", token) });
        That(await new KvSemaphore(client, "printer", 1).TryAcquireAsync() is null, "the semaphore");
        await using var job = await _queue.TryTakeAsync();
        That(job is not null && Text(job.Payload) == "waiting" && await _queue.TryTakeAsync() is null, "a claimed job is not delivered again");
        Is(3L, long.Parse(await _queue.EnqueueAsync("new")), "the next id");
        That(await _limiter.TryAcquireAsync(2) is { Granted: true, Left: 0 } && await _limiter.TryAcquireAsync() is { Granted: false }, "the permits that were left in the window of a rate limiter");
    });
}

/// <summary>Runs checks and prints one line for each.</summary>
static class Checks
{
    public static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);
    private static int _passed, _failed;

    public static string? Variable(string name) => Environment.GetEnvironmentVariable(name) is { Length: > 0 } value ? value : null;

    public static string Text(KvBytes bytes) => Encoding.UTF8.GetString(bytes.Span);

    public static string Ids(KvPage<Customer> page) => string.Join(',', page.Items.Select(c => c.Id));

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
}

/// <summary>A clock that stands at a fixed time, so that no check depends on the date.</summary>
sealed class FixedClock : TimeProvider
{
    public override DateTimeOffset GetUtcNow() => new(2030, 1, 1, 0, 0, 0, TimeSpan.Zero);
}
