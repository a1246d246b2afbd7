using KvStore.Client;
using KvStore.Client.Locks;
using KvStore.Client.Recipes;
using KvStore.Collections;
using static Checks;

namespace Release5;

sealed record Customer(int Id, string Email, string? City)
{
    public static readonly KvIndex<Customer> ByEmail = KvIndex.Unique<Customer>("email", c => c.Email);
    public static readonly KvIndex<Customer> ByCity = KvIndex.On<Customer>("city", c => c.City, c => c.Id);
}

/// <summary>Reads the collections, cursors, tuple keys and recipes that the packages of 0.5.0 stored in the keyspace "apps", with LockScope=Keyspace.</summary>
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
    private readonly KvCollection<Customer> _customers = new(client, "customers", c => [c.Id], Customer.ByEmail, Customer.ByCity);
    // The index "email" of the collection "guests" is half built: its build stopped at a duplicate, after the last 200 of 250 records.
    private readonly KvCollection<Customer> _oldGuests = new(client, "guests", c => [c.Id]), _guests = new(client, "guests", c => [c.Id], Customer.ByEmail);
    private readonly KvWorkQueue _queue = new(client, "mails");
    private readonly KvEventStream _stream = new(client, "sales");
    private readonly KvRateLimiter _limiter = new(client, "sms", 5, Century);

    public static async Task RunAsync(string step)
    {
        await using var apps = Connect(Endpoints + ";DefaultKeyspace=apps;LockScope=Keyspace");
        await new Stored(apps).ReadDataAsync();
        if (step == "read-restored") return;

        await using var unscoped = Connect(Endpoints + ";DefaultKeyspace=apps;LockScope=Cluster");
        await new Stored(apps).ReadLocksAsync(unscoped);
    }

    private static string Ids(KvPage<Customer> page) => string.Join(',', page.Items.Select(c => c.Id));

    /// <summary>Checks what a backup contains too.</summary>
    public async Task ReadDataAsync()
    {
        await Check("a stored collection and the replacement of its client-side indexes", async () =>
        {
            await Throws<KvPreconditionFailedException>(() => new KvCollection<Customer>(client, "customers", c => [c.Id]).DeleteAsync([1]));
            await _customers.BuildIndexesAsync();
            Is(("1,2,3,4,6,7,8,9", "1,2,4,7,8"), (Ids(await _customers.ListAsync()), Ids(await _customers.QueryAsync(Customer.ByCity))), "records");
            That(await _customers.FindAsync(Customer.ByEmail, ["moved@example.com"]) is (2, _, "Oslo") && await _customers.FindAsync(Customer.ByEmail, ["2@example.com"]) is null, "the unique index");
            var cursor = await client.GetStringAsync("kept/query");
            await Throws<KvInvalidArgumentException>(() => _customers.QueryAsync(Customer.ByCity, new() { Equal = ["Oslo"], Cursor = cursor }));
            await Throws<KvUniqueViolationException>(() => _customers.PutAsync(new(10, "9@example.com", null)));
            await _customers.PutAsync(new(1, "5@example.com", "São Paulo"));
            Is(("2,4,7,1,8", 0L), (Ids(await _customers.QueryAsync(Customer.ByCity)), await client.CountAsync("customers.index.")), "the new indexes have replaced the stored entries");
        });

        await Check("a half-built index stops writes until it is dropped or replaced", async () =>
        {
            await Throws<KvPreconditionFailedException>(() => _guests.QueryAsync(Customer.ByEmail));
            await Throws<KvPreconditionFailedException>(() => _oldGuests.PutAsync(new(251, "251@example.com", null)));
            await Throws<KvUniqueViolationException>(() => _guests.BuildIndexesAsync());
            await _oldGuests.DropIndexAsync("email");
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
