using KvStore.Client;
using KvStore.Client.Transactions;

namespace KvStore.Bench;

/// <summary>Transactions across ranges through this repository's SDK.</summary>
/// <param name="hotRanges">The number of ranges (1 or 2) that hold the two keys for which all callers contend.</param>
internal sealed class SdkTransactions(KvClient client, int hotRanges)
{
    private static readonly KvRunOptions Shared = new() { ShareCommit = true };

    /// <summary>The two hot keys. They always hold numbers, because no load writes other values to them.</summary>
    private readonly KvBytes _hotSource = hotRanges == 1 ? "b-hot/1" : "b-hot",
        _hotTarget = hotRanges == 1 ? "b-hot/2" : "j-hot";

    /// <summary>Applies the changes in one transaction, and returns whether its conditions held.</summary>
    public async ValueTask<bool> CommitAsync(BalanceChange[] changes)
    {
        var transaction = client.Transaction().AcrossRanges();
        foreach (var (account, before, after) in changes)
        {
            if (before is not null) transaction.When(KvCompare.Value(account).EqualTo(before));
            transaction.Then(KvOperation.Put(account, after));
        }
        return (await transaction.CommitAsync()).Succeeded;
    }

    public Task TransferHotPairAsync() => client.RunAsync(async tx =>
    {
        var source = await tx.IncrementAsync(_hotSource, -1);
        var target = await tx.IncrementAsync(_hotTarget, 1);
        if (source + target != 0) throw new InvalidOperationException("The two balances do not add up to zero.");
    }, Shared);

    public Task AddToHotPairAsync() => client.RunAsync(async tx =>
    {
        await tx.AddAsync(_hotSource, -1);
        await tx.AddAsync(_hotTarget, 1);
    }, Shared);
}
