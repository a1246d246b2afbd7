// Uses what the packages have gained since 0.7.0. It prints one line for each check, and exits with 1 if one failed.
// The cluster is $KVCTL_ENDPOINTS, else http://127.0.0.1:7101. Every run has a keyspace of its own and drops it, so it can be repeated on the same cluster.
using System.Diagnostics;
using System.Text;
using KvStore.Backup;
using KvStore.Client;
using KvStore.Client.Diagnostics;
using KvStore.Client.History;
using KvStore.Client.Indexes;
using KvStore.Client.Recipes;
using KvStore.Collections;
using static Checks;

var endpoints = Variable("KVCTL_ENDPOINTS") ?? "http://127.0.0.1:7101";
var run = "compat-" + Guid.NewGuid().ToString("N")[..12];
using var whole = new CancellationTokenSource(TimeSpan.FromMinutes(15));
var ct = whole.Token;
await using KvClient admin = Connect(endpoints), client = Connect($"{endpoints};DefaultKeyspace={run}");
try { await admin.Keyspaces.CreateAsync(run, new KvKeyspaceOptions { OwnLocks = true }, ct); }
catch (KvException e) { Console.WriteLine($"FAIL  create a keyspace at {endpoints}: {e.GetType().Name}: {e.Message}"); return 1; }

await Check("a collection per tenant, on the index and the record that 0.8.0 stores for it", async () =>
{
    var tenant = KvIndexField.Tenant(segments: 1, subprefix: "customers/");
    Is((KvIndexFieldType.Tenant, 1, "customers/"), (tenant.Type, tenant.Segments, tenant.Subprefix), "the field");
    await client.Indexes.CreateAsync(new KvIndexDefinition("tenant/", "email", tenant, new KvIndexField("/email")) { IsUnique = true });
    await client.PutAsync("tenant/acme/customers/s:ann#", """{"id":"ann","email":"a@x"}""");
    var byEmail = KvIndex.Unique<Customer>("email", each => each.Email);
    var customers = new KvTenantCollection<Customer>(client, prefix: "tenant/", name: "customers", primaryKey: each => [each.Id], byEmail);
    KvCollection<Customer> acme = customers.For(tenant: "acme"), zeta = customers.For("zeta");
    Is(("a@x", "ann"), ((await acme.GetAsync(["ann"]))?.Email, (await acme.FindAsync(byEmail, ["a@x"]))?.Id), "the stored record");
    await customers.BuildIndexesAsync(ct);
    await zeta.PutAsync(new Customer("bob", "a@x"));
    await Throws<KvUniqueViolationException>(() => acme.PutAsync(new Customer("bob", "a@x")));
    Is(1, await client.Indexes.CountAsync("tenant/", "email", new KvIndexQuery { Equal = ["zeta"] }), "the other tenant's entries");
    await new KvTenantCollection<Customer>(client, "tenant/", "customers", each => [each.Id]).DropIndexAsync("email", ct);
    Is(0, (await client.Indexes.ListAsync()).Count, "the remaining indexes");
});

await Check("DayMatch and TimeZone", async () =>
{
    var (scheduler, cron) = (new KvScheduler(client, "billing", new Clock(Day(1))), KvSchedule.Cron("0 12 13 * 5") with { TimeZone = "Europe/Berlin" });
    Is(Day(73, 11), await scheduler.ScheduleAsync("both", cron with { DayMatch = KvDayMatch.Both }), "Friday the 13th");
    Is(Day(3, 11), await scheduler.ScheduleAsync("either", cron with { DayMatch = KvDayMatch.Either }), "the first Friday");
    That(await All(scheduler.ListAsync()) is [{ DayMatch: KvDayMatch.Both }, { DayMatch: KvDayMatch.Either, ScheduleError: null }], "the list");
});

await Check("undeclared fields follow their element", async () =>
{
    await client.PutAsync("order", """{"lines":[{"item":"pen","count":1,"price":2}]}""");
    await client.EditAsync<Order>("order", _ => new Order([new("ink", 1), new("pen", 3)]));
    Is("""{"lines":[{"item":"ink","count":1},{"item":"pen","count":3,"price":2}]}""", Text((await client.GetAsync("order"))!.Value.Value), "the record");
});

await Check("problems, warnings and the new constants", async () =>
{
    // A busy machine is a real problem, so the list need not be empty.
    IReadOnlyList<KvProblem> problems = await admin.Cluster.Diagnostics.FindProblemsAsync(nodeTimeout: Patience, ct);
    foreach (var each in problems) _ = (each.Kind, each.IsCritical, each.Nodes.Count, each.Summary, each.Evidence, each.Effect, each.Remedy, each.Command, each.Runbook);
    IReadOnlyList<string> warnings = (await admin.Cluster.StatusAsync(endpoints.Split(',')[0])).Warnings;
    That(warnings is not null && new KvHistoryHold("name", 2, 1) { ReplacesLostLog = true }.ReplacesLostLog, "the new properties");
    Is((15, 6, 6, 1), ((int)KvErrorReason.InternalError, (int)KvBackupError.Conflict, (int)KvIndexFieldType.Tenant, (int)KvDayMatch.Either), "the values in compiled programs");
});

await admin.Keyspaces.DropAsync(run);
await Check("the eviction of leaders", async () =>
{
    IKvCluster cluster = admin.Cluster;
    async Task<KvNode> LastAsync() => (await KvVersionSurvey.CurrentMapAsync(admin, ct)).Nodes.MaxBy(each => each.Id)!;
    var node = (await LastAsync()).Id;
    await cluster.EvictLeadersAsync(node, ct);
    var evicted = (await LastAsync()).LeadersEvicted;
    await cluster.AllowLeadersAsync(node, ct);
    Is((true, false), (evicted, (await LastAsync()).LeadersEvicted), "the map");
});
return Summary();

sealed record Customer(string Id, string Email);
sealed record Line(string Item, int Count);
sealed record Order(Line[] Lines);

sealed class Clock(DateTimeOffset now) : TimeProvider
{
    public override DateTimeOffset GetUtcNow() => now;
}

#if KV_SERVER
static class OnlyCompiled
{
    public static Task WaitAsync(KvStore.Server.KvStoreServer server, CancellationToken token) => server.WaitUntilReadyAsync(cancellationToken: token);
}
#endif

static class Checks
{
    public static readonly TimeSpan Patience = TimeSpan.FromSeconds(60);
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
