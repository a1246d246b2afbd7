using KvStore.Client;
using KvStore.Client.Transactions;
using KvStore.Metamorphic.WholeStack.World;
using KvStore.Server.Forwarding;

namespace KvStore.Metamorphic.WholeStack.Workloads;

/// <summary>Transfers across groups must apply exactly once, and every plain scan must show the same total.</summary>
internal sealed class Bank(StackWorld world) : Workload(world)
{
    private const string LargeKey = "a/large";

    private readonly Receipts _receipts = new(world, "transfer");
    private readonly Wallets _wallets = new(world);

    public override bool SurvivesSwitchover => true;

    /// <summary>Returns the sum of all accounts, which is 0 in every consistent state.</summary>
    public static long TotalOf(IEnumerable<KvEntry> entries) => entries
        .Where(entry => entry.KeyText.Contains("/account/", StringComparison.Ordinal)).Sum(entry => NumberOf(entry));

    /// <summary>Stores a value that makes a response too large for a peer frame.</summary>
    public override async Task PrepareAsync(Caller caller)
    {
        await caller.Client.PutAsync(LargeKey, new string('x', Peer.FrameBytesLimit));
        await _wallets.PrepareAsync(caller);
    }

    public override async Task StepAsync(Caller caller)
    {
        var (client, kind) = (caller.Client, World.Random.Next(7));
        if (kind >= 5)
        {
            await _wallets.StepAsync(caller);
            return;
        }
        if (kind == 0)
        {
            var options = World.Random.Chance(50) ? null : new KvScanOptions { PageSize = 50 };
            var before = World.Primary.Core.NewestMap()!;
            var scan = await caller.TryAsync("scan",
                () => client.ScanAsync(KvRange.All, options).ToListAsync().AsTask(),
                error => error is KvCompactedException && (Excuses.HadMerge(before) || Excuses.HadSwitchover()));
            Require(!scan.IsDone || TotalOf(scan.Value) == 0, () => $"a scan has the total {TotalOf(scan.Value)}");
            return;
        }
        var (from, to) = (AnyKey($"account/{World.Random.Next(2)}"), AnyKey($"account/{2 + World.Random.Next(2)}"));
        var (amount, receipt) = (1 + World.Random.Next(100), _receipts.NewKey());
        caller = caller.For(CallKind.Write, from, to, receipt, LargeKey);
        var transfer = await caller.DoAsync($"transfer {receipt}", () => kind < 3
            ? client.Transaction().AcrossRanges().Then(KvOperation.Increment(from, -amount),
                KvOperation.Increment(to, amount), KvOperation.Increment(receipt),
                KvOperation.Get(amount % 4 == 0 ? LargeKey : to)).CommitAsync().AsTask()
            : client.RunAsync(async transaction =>
            {
                foreach (var (key, change) in new[] { (from, -amount), (to, amount), (receipt, 1) })
                    transaction.Put(key, $"{NumberOf(await transaction.GetAsync(key)) + change}");
            }));
        _receipts.Record(receipt, transfer.Error);
    }

    public override async Task FinishAsync(KvClient client)
    {
        var total = TotalOf(await client.ScanAsync(KvRange.All).ToListAsync());
        Require(total == 0, () => $"the final total is {total}");
        await _receipts.CheckAsync(client);
    }
}
