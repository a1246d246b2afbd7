using KvStore.Simulation.Clients;
using KvStore.Simulation.CrossGroup;
using KvStore.Simulation.Running;
using KvStore.Simulation.Workloads;

namespace KvStore.Simulation.Updates;

/// <summary>
/// Clients sell and restock with atomic updates, beside others that use compare-and-swap on the same keys. No stock may
/// be oversold, and the sold items must be numbered without a gap or a duplicate. Unless ranges move, a continuous
/// backup runs too, and a restore to any recovery point must satisfy the same invariants.
/// </summary>
internal sealed class UpdateWorkload(SimulationRun run) : IWorkload
{
    /// <summary>
    /// The shops, which differ in where their keys lie. All keys of the first shop lie in one range. The second shop
    /// has its sequence counter in an earlier range than its numbered keys, and the third shop in a later range.
    /// </summary>
    private readonly Shop[] _shops =
    [
        new(run.Findings, "k-shop/", "k-shop/", "k-shop/item/"),
        new(run.Findings, "q-first-", "c-first-", "k-first-item-"),
        new(run.Findings, "c-second-", "w-second-", "q-second-item-"),
    ];

    private readonly KeyspaceBackup? _backup = run.Options.MovesRanges ? null : new(run);
    private Task? _backupStarted;

    public string Name => "updates";

    /// <summary>
    /// The keys at which ranges are split, chosen so that the keys of one numbered put can fall into two ranges.
    /// </summary>
    public IEnumerable<string> SplitKeys =>
        from shop in _shops
        where !shop.IsColocated
        from step in Enumerable.Range(1, 8)
        select shop.ItemKey(step * step);

    public async Task RunAsync(SimulatedClient client)
    {
        var isFirst = _backupStarted is null;
        await (_backupStarted ??= _backup?.StartAsync() ?? Task.CompletedTask);
        await Task.WhenAll([TradeAsync(client), .. isFirst && _backup is not null ? _backup.Follow() : []]);
    }

    public async Task ReadAllAsync(SimulatedClient client)
    {
        foreach (var shop in _shops)
            while (!run.IsHalted && !await new ShopClient(client, shop).AuditAsync()) await client.ThinkAsync();
        if (_backup is not null) await _backup.CatchUpAsync();
    }

    public void Finish()
    {
        foreach (var shop in _shops)
            _backup?.RestoreEverySecond(shop.Has, (source, state) => shop.Audit(source, state));
    }

    private async Task TradeAsync(SimulatedClient client)
    {
        while (!client.IsOver && !run.IsHalted)
        {
            await run.CrossGroup.Pace.WaitAsync(client);
            var shop = new ShopClient(client, client.Random.Pick(_shops));
            await (client.Random.Next(10) switch
            {
                0 => shop.AuditAsync(),
                1 => shop.SellByCompareAndSwapAsync(),
                2 or 3 => shop.RestockAsync(),
                _ => shop.SellAsync(),
            });
        }
    }
}
