using System.Text.Json.Nodes;
using KvStore.Client;
using KvStore.Client.Indexes;
using KvStore.Metamorphic.WholeStack.World;

namespace KvStore.Metamorphic.WholeStack.Workloads;

/// <summary>
/// The part of the <see cref="Bank"/> that counts and index iterators read. A payment changes the places of two wallets
/// in their index, and moves a coin between two ranges. The sum and the number of keys never change.
/// </summary>
internal sealed class Wallets(StackWorld world) : Workload(world)
{
    private const string Prefix = "fz/wallet/", LowCoin = "fz/coin", HighCoin = "g/coin";
    private const int WalletCount = 5;

    private static readonly KvRange AllKeys = new("fz/", "g0");
    private static readonly KvIndexDefinition ByBalance =
        new(Prefix, "balance", new KvIndexField("/balance", KvIndexFieldType.Integer));

    public override async Task PrepareAsync(Caller caller)
    {
        await caller.Client.Indexes.CreateAsync(ByBalance);
        await caller.Client.PutAsync(LowCoin, "");
        for (var i = 0; i < WalletCount; i++) await caller.Client.PutAsync($"{Prefix}{i}", Wallet(0));
    }

    public override Task StepAsync(Caller caller) => World.Random.Next(4) switch
    {
        0 => CountAsync(caller.For(new CallNeeds(CallKind.Read, AllKeys))),
        1 => SumAsync(caller.For(new CallNeeds(CallKind.Write, KvRange.Prefix(Prefix)))),
        _ => PayAsync(caller.For(new CallNeeds(CallKind.Write, AllKeys))),
    };

    private static string Wallet(long balance) => $$"""{"balance":{{balance}}}""";

    private static long BalanceOf(KvEntry wallet) => (long)JsonNode.Parse(wallet.ValueText)!["balance"]!;

    private async Task CountAsync(Caller caller)
    {
        var count = await caller.TryAsync("count the wallets", () => caller.Client.CountAsync(AllKeys));
        Require(!count.IsDone || count.Value == WalletCount + 1, () => $"a count has found {count.Value} keys");
    }

    private async Task SumAsync(Caller caller)
    {
        var before = World.Primary.Core.NewestMap()!;
        var query = await caller.TryAsync("sum the wallets",
            () => caller.Client.Indexes.ScanAsync(Prefix, ByBalance.Name, new() { Size = 2 }).ToListAsync().AsTask(),
            error => error is KvCompactedException && (Excuses.HadMerge(before) || Excuses.HadSwitchover()));
        if (query is not { IsDone: true, Value: var wallets }) return;

        var hasEachOnce = wallets.Count == WalletCount && wallets.DistinctBy(each => each.Key).Count() == WalletCount;
        Require(hasEachOnce && wallets.Sum(BalanceOf) == 0,
            () => $"an index lists [{string.Join(", ", wallets.Select(each => $"{each.KeyText}={each.ValueText}"))}]");
    }

    private async Task PayAsync(Caller caller)
    {
        var payer = World.Random.Next(WalletCount);
        var payee = (payer + 1 + World.Random.Next(WalletCount - 1)) % WalletCount;
        var amount = 1 + World.Random.Next(100);

        await caller.DoAsync($"pay from wallet {payer}", () => caller.Client.RunAsync(async transaction =>
        {
            foreach (var (key, change) in new[] { ($"{Prefix}{payer}", -amount), ($"{Prefix}{payee}", amount) })
                transaction.Put(key, Wallet(BalanceOf((await transaction.GetAsync(key))!.Value) + change));

            var isLow = await transaction.GetAsync(LowCoin) is not null;
            transaction.Delete(isLow ? LowCoin : HighCoin);
            transaction.Put(isLow ? HighCoin : LowCoin, "");
        }));
    }
}
