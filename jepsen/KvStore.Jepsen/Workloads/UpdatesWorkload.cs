using System.Globalization;
using System.Text.Json.Nodes;
using KvStore.Client;
using KvStore.Client.Transactions;
using KvStore.Jepsen.Recording;

namespace KvStore.Jepsen.Workloads;

/// <summary>
/// Tests atomic updates. Each transaction sells or restocks with an increment that must not fall below zero, and logs
/// the change with a numbered put in the shop's ledger. Sales exceed restocking, so the stock is often empty. Readers
/// audit snapshots, which <see cref="UpdatesHistory"/> checks.
/// </summary>
internal sealed class UpdatesWorkload : IWorkload
{
    private static readonly TimeSpan WriterRest = TimeSpan.FromMilliseconds(30);
    private static readonly TimeSpan ReaderRest = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// The shops. Initially, all keys of the first shop lie in one range, while the stock, counter and ledger of the
    /// second lie in three different groups.
    /// </summary>
    private static readonly Shop[] Shops =
    [
        new("a/shop/stock", "a/shop/last", "a/shop/ledger/"), new("h/shop/stock", "p/shop/last", "u/shop/ledger/"),
    ];

    private int _changes;

    /// <summary>Reads all shops, whose keys have the given prefix, in the form that the checker expects.</summary>
    public static async Task<JsonNode?> ReadStateAsync(IKvReader reader, string prefix)
    {
        var state = new JsonObject();
        foreach (var shop in Shops)
        {
            var ledger = new JsonArray();
            await foreach (var entry in reader.ScanAsync(KvRange.Prefix(prefix + shop.Ledger)))
                ledger.Add(new JsonArray(Number(entry.KeyText.Split('/')[^1]), Number(entry.ValueText)));
            state[shop.Stock] = new JsonObject
            {
                ["stock"] = Number(await reader.GetStringAsync(prefix + shop.Stock)),
                ["last"] = Number(await reader.GetStringAsync(prefix + shop.Counter)),
                ["ledger"] = ledger,
            };
        }
        return state;
    }

    /// <summary>
    /// Returns a split key inside a shop's ledger, so that appending to the ledger involves several ranges.
    /// </summary>
    public string PickCut(Random random)
    {
        var number = 1 + random.Next(1 + (Volatile.Read(ref _changes) / Shops.Length));
        return Shops[random.Next(Shops.Length)].Ledger + number.ToString("D20", CultureInfo.InvariantCulture);
    }

    public async Task StepAsync(RecordingClient actor, CancellationToken stop)
    {
        var isReader = actor.Role == RecordingClientRole.Reader;
        await (isReader ? AuditAsync(actor) : ChangeAsync(actor));
        await ThinkTime.RestAsync(actor, isReader ? ReaderRest : WriterRest, stop);
    }

    public Task<bool> FinishAsync(RecordingClient actor) => FinalReads.RepeatAsync(() => AuditAsync(actor));

    private static Task<bool> AuditAsync(RecordingClient actor) => actor.ReadAsync("", UpdatesHistory.Audit,
        async client => await ReadStateAsync(await client.SnapshotAsync(), prefix: ""));

    private static long Number(string? text) => long.Parse(text ?? "0", CultureInfo.InvariantCulture);

    private Task<bool> ChangeAsync(RecordingClient actor)
    {
        var (shop, id) = (Shops[actor.Random.Next(Shops.Length)], Interlocked.Increment(ref _changes));
        var delta = actor.Random.Next(3) == 0 ? actor.Random.Next(1, 6) : -actor.Random.Next(1, 4);
        var change = KvUpdate.Increment(delta, minimum: 0);
        var log = KvUpdate.NumberedPut(shop.Ledger, id.ToString(CultureInfo.InvariantCulture));
        return actor.WriteAsync(shop.Stock, UpdatesHistory.Change, new JsonArray(id, delta), async client =>
        {
            if (actor.Random.Next(4) == 0)
            {
                await client.RunAsync(async tx =>
                {
                    await tx.UpdateAsync(shop.Stock, change);
                    await tx.UpdateAsync(shop.Counter, log);
                });
                return null;
            }
            var result = await client.Transaction().AcrossRanges()
                .Then(KvOperation.Update(shop.Counter, log), KvOperation.Update(shop.Stock, change)).CommitAsync();
            return new JsonArray(result.Update(0).Number, result.Update(1).Number);
        });
    }

    /// <summary>The keys of a shop's stock and of its ledger's counter, and the prefix of the ledger.</summary>
    private sealed record Shop(string Stock, string Counter, string Ledger);
}
