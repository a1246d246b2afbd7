// Runs the SDK and the kvctl of release 0.2.0 against a new cluster of the current build, while the current kvctl
// ($KVCTL) splits, moves and merges the ranges of their keys. It prints one line per check.
using KvStore.Client;
using KvStore.Client.Locks;
using KvStore.Client.Transactions;

const int Users = 30;
var patience = TimeSpan.FromSeconds(60);
var current = new Kvctl(Environment.GetEnvironmentVariable("KVCTL")!);
var released = new Kvctl("dotnet", Path.Combine(AppContext.BaseDirectory, "kvctl.dll"));
var (passed, failed, isMerging) = (0, 0, false);

await using var client = await ConnectAsync(KvTransport.Session);
await using var unary = await ConnectAsync(KvTransport.Unary);
await using var observer = await ConnectAsync(KvTransport.Unary);
// These two clients keep their first map until all hand-offs are over.
await using var idleWriter = await ConnectAsync(KvTransport.Session);
await using var idleReader = await ConnectAsync(KvTransport.Session);

var names = Enumerable.Range(10, Users).Select(i => $"user/{i}/name").ToList();
foreach (var name in names) await idleWriter.PutAsync(name, "x");
await using var lease = await client.Leases.GrantAsync(TimeSpan.FromMinutes(10));
await client.PutAsync("user/35/session", "x", new KvWriteOptions { Lease = lease.Id });
var held = await client.Locks.AcquireAsync("moving", new KvLockOptions { TimeToLive = TimeSpan.FromMinutes(10) });
var fenced = new KvWriteOptions { Fence = held.Fence };

await using var watch = client.WatchAsync(KvRange.Prefix("user/"), new() { Bookmarks = KvWatchBookmarks.Deliver })
    .GetAsyncEnumerator();
await watch.MoveNextAsync();
var start = watch.Current.ResumeToken;

Load[] writers =
[
    new("increments on the session stream apply once", n => CountAsync(client, "user/12/count", n, null)),
    new("unary increments apply once", n => CountAsync(unary, "user/25/count", n, null)),
    new("fenced increments apply once", n => CountAsync(client, "user/36/count", n, fenced)),
    new("transactions on the session stream apply once", n => PairAsync(client, "user/11/a", "user/38/a", n)),
    new("unary transactions apply once", n => PairAsync(unary, "user/37/b", "user/22/b", n)),
];
Load[] loads =
[
    .. writers,
    new("transactions read one state", async _ =>
    {
        var read = await client.Transaction().Then(KvOperation.Get("user/38/a"), KvOperation.Get("user/11/a"))
            .CommitAsync();
        Expect(read.Get(0).Entry?.ValueText, read.Get(1).Entry?.ValueText, "the two keys of a transaction");
    }),
    new("ascending scans neither skip nor repeat a key", _ => ScanAsync(client, KvScanOrder.Ascending)),
    new("descending scans neither skip nor repeat a key", _ => ScanAsync(unary, KvScanOrder.Descending)),
];

await StepAsync("range split user/");
await MoveAsync("user/11");
await StepAsync("range spread user/");
await StepAsync("range split user/20/");
await StepAsync("range split user/30/ --lower");
await MoveAsync("user/35");
await MoveAsync("user/25", (await RangeOfAsync("user/35")).Group);

await CheckAsync("a watch neither loses nor repeats an event", () => FollowAsync(watch));
await CheckAsync("a resume token from before the splits continues", async () =>
{
    await using var resumed = idleReader.WatchAsync(KvRange.Prefix("user/"), new() { ResumeFrom = start })
        .GetAsyncEnumerator();
    await FollowAsync(resumed);
});
await CheckAsync("a divided prefix refuses a start revision", () => ThrowsAsync<KvInvalidArgumentException>(
    async () => await client.WatchAsync(KvRange.Prefix("user/"), new() { FromRevision = 1 }).FirstAsync()));

Volatile.Write(ref isMerging, true);
await StepAsync($"range merge {(await RangeOfAsync("user/25")).Id} {(await RangeOfAsync("user/35")).Id} --now");
foreach (var load in loads) await CheckAsync(load.Name, load.StopAsync);
Volatile.Write(ref isMerging, false);

await CheckAsync("clients with an old map continue", async () =>
{
    await PairAsync(idleWriter, "user/39/c", "user/10/c", 1);
    await ScanAsync(idleReader, KvScanOrder.Descending);
});
await CheckAsync("a lease keeps its key until it is revoked", async () =>
{
    Expect(lease.Id, (await client.GetAsync("user/35/session"))?.Lease, "the key's lease");
    await client.Leases.RevokeAsync(lease.Id);
    while (await client.ExistsAsync("user/35/session")) await Task.Delay(20);
});
await CheckAsync("the next holder of a lock fences the writes of the previous one", async () =>
{
    await held.ReleaseAsync();
    await using var successor = await client.Locks.AcquireAsync(held.Name);
    await ThrowsAsync<KvFencedException>(async () => await client.PutAsync("user/36/count", "0", fenced));
});
var keys = await client.CountAsync(KvRange.Prefix("user/"));
await CheckAsync("counts cover the whole prefix", async () =>
{
    Expect(Users + 9, keys, "the SDK's count");
    Expect($"{keys}", await released.RunAsync("scan user/ --count"), "kvctl's count");
});
await CheckAsync("kvctl backs up, deletes and restores the whole prefix", async () =>
{
    var before = await released.RunAsync("scan user/");
    await released.RunAsync("backup create full --keyspaces default");
    Expect($"{keys}", await released.RunAsync("del --prefix user/"), "the deleted keys");
    await released.RunAsync("restore full --prefix user/");
    Expect(before, await released.RunAsync("scan user/"), "the restored keys");
});
await CheckAsync("the SDK deletes the whole prefix",
    async () => Expect(keys, await client.DeleteAsync(KvRange.Prefix("user/")), "the deleted keys"));
await CheckAsync("a continuous backup keeps its ranges from moving", async () =>
{
    using var backup = released.Start("backup run continuous --every 200ms --keyspaces default");
    try
    {
        if (await backup.StandardOutput.ReadLineAsync().WaitAsync(patience) is null)
            throw new InvalidOperationException(await backup.StandardError.ReadToEndAsync());
        var refusal = (await current.TryAsync("range split user/15/")).Error;
        Expect(true, refusal.Contains("backup"), $"the split names the backup ({refusal})");
    }
    finally
    {
        backup.Kill();
    }
});

Console.WriteLine($"{passed} passed, {failed} failed");
return failed == 0 ? 0 : 1;

Task<KvClient> ConnectAsync(KvTransport transport) => KvClient.ConnectAsync(
    Environment.GetEnvironmentVariable("KVCTL_ENDPOINTS")!,
    new KvClientOptions { Transport = transport, Timeout = patience, ConnectTimeout = patience });

async Task StepAsync(string command)
{
    await current.RunAsync(command);
    await Task.WhenAll(loads.Select(load => load.AdvanceAsync()));
}

async Task MoveAsync(string key, ulong? group = null)
{
    var range = await RangeOfAsync(key);
    await StepAsync($"range move {range.Id} {group ?? range.Group % 4 + 1}");
}

// A node's map may lag behind the last hand-off, so this takes the newest map of all nodes.
async Task<KvRangePlace> RangeOfAsync(string key)
{
    var maps = await Task.WhenAll(Enumerable.Range(0, 6).Select(_ => observer.Cluster.MapAsync()));
    return maps.MaxBy(map => map.Revision)!.Ranges.Last(
        range => range.Keyspace == "default" && range.Keys.Start.Span.SequenceCompareTo(((KvBytes)key).Span) <= 0);
}

static async Task CountAsync(KvClient client, string key, long n, KvWriteOptions? options) =>
    Expect(n, (await client.IncrementAsync(key, 1, options)).Value, key);

static async Task PairAsync(KvClient client, string first, string second, long n)
{
    var result = await client.Transaction()
        .When(KvCompare.Version(first).EqualTo((ulong)n - 1), KvCompare.Version(second).EqualTo((ulong)n - 1))
        .Then(KvOperation.Put(first, $"{n}"), KvOperation.Put(second, $"{n}")).CommitAsync();
    Expect(true, result.Succeeded, $"transaction {n} on {first}");
}

async Task ScanAsync(KvClient reader, KvScanOrder order)
{
    try
    {
        var found = await reader.ScanAsync(KvRange.Prefix("user/"), new() { PageSize = 4, Order = order })
            .Select(entry => entry.KeyText).Where(key => key.EndsWith("/name")).ToListAsync();
        if (order == KvScanOrder.Descending) found.Reverse();
        Expect(string.Join(' ', names), string.Join(' ', found), "the scanned keys");
    }
    catch (KvCompactedException) when (Volatile.Read(ref isMerging))
    {
        Console.WriteLine("ok    a scan lost its snapshot in kvctl range merge --now, as documented");
    }
}

// Every writer puts 1, 2, 3 and so on, so each key's events must count up to what has been acknowledged by now.
async Task FollowAsync(IAsyncEnumerator<KvWatchBatch> batches)
{
    string[] watched = ["user/12/count", "user/25/count", "user/36/count", "user/38/a", "user/22/b"];
    var goals = watched.Zip(writers, (key, writer) => (Key: key, writer.Steps)).ToList();
    var seen = new Dictionary<string, long>();
    while (goals.Any(goal => seen.GetValueOrDefault(goal.Key) < goal.Steps) && await batches.MoveNextAsync())
    {
        foreach (var change in batches.Current.Events)
        {
            seen[change.KeyText] = seen.GetValueOrDefault(change.KeyText) + 1;
            Expect($"{seen[change.KeyText]}", change.ValueText, $"the next event of {change.KeyText}");
        }
    }
}

async Task CheckAsync(string name, Func<Task> check)
{
    try
    {
        await check().WaitAsync(3 * patience);
        passed++;
        Console.WriteLine($"ok    {name}");
    }
    catch (Exception e)
    {
        failed++;
        Console.WriteLine($"FAIL  {name}: {e.GetType().Name}: {e.Message}");
    }
}

static void Expect<T>(T expected, T actual, string what)
{
    if (!EqualityComparer<T>.Default.Equals(expected, actual))
        throw new InvalidOperationException($"{what}: expected {expected}, got {actual}");
}

static async Task ThrowsAsync<TException>(Func<Task> body) where TException : Exception
{
    try
    {
        await body();
    }
    catch (TException)
    {
        return;
    }
    throw new InvalidOperationException($"expected {typeof(TException).Name}, but nothing was thrown");
}
