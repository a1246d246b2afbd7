using System.Text;
using KvStore.Caching;
using KvStore.Client;
using KvStore.Client.Recipes;
using KvStore.DataProtection;
using KvStore.Orleans;
using KvStore.RateLimiting;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Storage;
using static Checks;

namespace Release3;

/// <summary>Reads the typed values, recipes and integrations that the packages of 0.3.0 stored in the keyspace "apps".</summary>
sealed class Stored : IDisposable
{
    private static readonly TimeSpan Century = TimeSpan.FromDays(36_500);
    private static readonly FixedClock Then = new(DateTimeOffset.Parse("2030-01-01T00:00:00Z"));
    private static readonly GrainId Grain = GrainId.Create("cart", "ann/1 %");
    private static readonly KvFixedWindowOptions ThreePermits = new() { PermitLimit = 3, Window = Century, Timeout = Patience };
    private static readonly KvKey EveryType = KvKey.Of("types", true, -1.5, new Guid("80000000-0000-0000-0000-00000000000a"), -10, ulong.MaxValue, "a b#ü",
        DateTimeOffset.Parse("2026-03-01T12:00:00Z"), new byte[] { 0, 255 });

    private readonly IHost _host;
    private readonly KvClient _client;

    public Stored(string endpoints)
    {
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Services.AddKvStoreClient(endpoints + ";DefaultKeyspace=apps", Configure);
        builder.Services.AddDataProtection().SetApplicationName("shop").SetDefaultKeyLifetime(Century).PersistKeysToKvStore();
        // Order has no Orleans attributes, so Orleans reads it only with this setting.
        builder.Services.Configure<Orleans.Serialization.OrleansJsonSerializerOptions>(o => o.AllowAllTypes = true);
        builder.UseOrleans(silo => silo.Configure<ClusterOptions>(o => (o.ClusterId, o.ServiceId) = ("first", "shop"))
            .Configure<EndpointOptions>(o => o.AdvertisedIPAddress = System.Net.IPAddress.Loopback)
            .UseKvStoreClustering().AddKvStoreGrainStorage("carts").UseKvStoreReminderService());
        _host = builder.Build();
        _client = _host.Services.GetRequiredService<KvClient>();
    }

    private IDataProtector Protector => _host.Services.GetDataProtector("cookies");
    private IGrainStorage Carts => _host.Services.GetRequiredKeyedService<IGrainStorage>("carts");
    private IReminderTable Reminders => _host.Services.GetRequiredService<IReminderTable>();
    private IMembershipTable Silos => _host.Services.GetRequiredService<IMembershipTable>();

    public static async Task RunAsync()
    {
        using var stored = new Stored(Endpoints);
        await stored.ReadAsync();
    }

    public void Dispose() => _host.Dispose();

    public async Task ReadAsync()
    {
        await Check("stored typed values, tuple keys and a prefix view", async () =>
        {
            Is("-10:-10,9:9,10:10", await Joined(_client.ScanAsync<Order>(KvKey.Of("orders", "ann")), e => $"{KvKey.Parse(e.Key)[2].AsInt64()}:{e.Value.Count}"), "orders");
            Is(new Order("pears", 1), await _client.GetValueAsync<Order>(KvKey.Of("orders", "anna", 1)), "an order");
            Is(42, await _client.GetValueAsync<int>(EveryType), "a key with every type");
            Is("red", await _client.WithPrefix("tenant/").GetStringAsync("colour"), "view");
        });

        await Check("a stored event stream continues at its checkpoints", async () =>
        {
            var events = new KvEventStream(_client, "orders");
            Is((5L, 5L, 3L), (await events.GetVersionAsync(), await events.GetCheckpointAsync("fast"), await events.GetCheckpointAsync("slow")), "versions");
            Is(6L, await events.AppendAsync(["e6"], expectedVersion: 5), "append");
            Is("3:e3,4:e4,5:e5,6:e6", await Joined(events.ReadAsync(2), e => $"{e.Version}:{Encoding.UTF8.GetString(e.Data.Span)}"), "events");
            Is(3, await events.ConsumeBatchAsync("slow", async (tx, _) => await tx.IncrementAsync("statistics/slow")), "the rest");
            Is(4, await events.ConsumeBatchAsync("new", (_, _) => Task.CompletedTask), "a new group starts at the oldest event that remains");
            Is("6", await _client.GetStringAsync("statistics/slow"), "each event was handled once");
        });

        await Check("stored jobs run at their times", async () =>
        {
            var early = new KvScheduler(_client, "billing", Then);
            Is("broken 1 no paper order 16", await Joined(early.ListFailuresAsync(), f => $"{f.Job} {f.Attempts} {f.Reason} {Encoding.UTF8.GetString(f.Payload.Span)}"), "failures");
            That(await early.TryTakeAsync() is null, "a job is due too early");
            var late = new KvScheduler(_client, "billing", new FixedClock(DateTimeOffset.Parse("2030-01-02T04:00:00Z")));
            List<string> runs = [];
            while (runs.Count < 9 && await late.TryTakeAsync() is { } run)
            {
                runs.Add($"{run.Job} {run.ScheduledFor.UtcDateTime:dd HH} {run.Attempt} {Encoding.UTF8.GetString(run.Payload.Span)}");
                await using (run) await run.CompleteAsync();
            }
            Is("invoices 01 03 1 daily,invoices 02 03 1 daily,reminder 01 12 1 order 18,retried 01 00 2 order 17", string.Join(',', runs.Order(StringComparer.Ordinal)), "runs");
        });

        await Check("a stored work queue delivers its items", async () =>
        {
            var queue = new KvWorkQueue(_client, "mails");
            Is(2L, await queue.CountAsync(), "count");
            await using var item = await queue.TakeAsync();
            Is("first", Encoding.UTF8.GetString(item.Payload.Span), "payload");
        });

        await Check("stored cache entries", async () =>
        {
            var cache = new KvDistributedCache(_client, null, Then);
            That(await cache.GetAsync("plain") is [0, 1, 255] && await cache.GetAsync("absolute") is [(byte)'a'] && await cache.GetAsync("sliding") is [(byte)'s'], "values");
            That(await new KvDistributedCache(_client, null, new FixedClock(DateTimeOffset.Parse("2130-01-01T00:00:01Z"))).GetAsync("absolute") is null, "an entry outlives its absolute expiration");
        });

        await Check("a stored rate limit has one permit left", async () =>
        {
            await using var limiter = new KvFixedWindowRateLimiter(_client, "api", ThreePermits, "ann");
            Is((true, false), ((await limiter.AcquireAsync()).IsAcquired, (await limiter.AcquireAsync()).IsAcquired), "permits");
        });

        await Check("the stored key ring opens an old cookie", async () => Is("signed in as ann", Protector.Unprotect((await _client.GetStringAsync("cookie"))!), "cookie"));

        await Check("stored Orleans state, reminder and membership", async () =>
        {
            var state = new GrainState<Order>(new Order("", 0));
            await Carts.ReadStateAsync("state", Grain, state);
            Is(new Order("plums", 2), state.State, "state");
            await Carts.WriteStateAsync("state", Grain, state);
            var reminder = (await Reminders.ReadRow(Grain, "expire"))!;
            Is((Then.GetUtcNow().UtcDateTime, TimeSpan.FromHours(2)), (reminder.StartAt, reminder.Period), "reminder");
            Is(1, (await Reminders.ReadRows(0, uint.MaxValue)).Reminders.Count, "reminders by hash");
            var silo = (await Silos.ReadAllAsync()).Members.Single().Item1;
            Is("one Active 30000 1", $"{silo.SiloName} {silo.Status} {silo.ProxyPort} {silo.IAmAliveTime.Hour}", "silo");
        });
    }
}
