using KvStore.Client;
using KvStore.Client.Transactions;

namespace KvStore.Bench;

/// <summary>Transactions across ranges through this repository's SDK.</summary>
internal sealed class TransactionTarget : ITarget
{
    private static readonly KvRunOptions Shared = new() { ShareCommit = true };

    /// <summary>No other load writes values to these keys that are not numbers.</summary>
    private readonly KvBytes _hotSource, _hotTarget;
    private readonly LoadKind _load;
    private readonly KvClient _client;
    private readonly TransferAccounts _accounts;

    public TransactionTarget(BenchOptions options, KvClient client)
    {
        (_load, _client) = (options.Load, client);
        (_hotSource, _hotTarget) = options.HotRanges == 1 ? ("b-hot/1", "b-hot/2") : ("b-hot", "j-hot");
        _accounts = new TransferAccounts(options.Callers, new BenchKeys(options), CommitAsync);
    }

    public int OperationsPerCall => 1;

    public ValueTask CallAsync(int caller, int index) => _load switch
    {
        LoadKind.Transfer => _accounts.TransferAsync(caller),
        LoadKind.HotPair => new ValueTask(TransferHotPairAsync()),
        _ => new ValueTask(AddToHotPairAsync()),
    };

    public ValueTask FillAsync(int caller, int index) => CallAsync(caller, index);

    public ValueTask DisposeAsync() => _client.DisposeAsync();

    private async ValueTask<bool> CommitAsync(int caller, BalanceChange[] changes)
    {
        var transaction = _client.Transaction().AcrossRanges();
        foreach (var (account, before, after) in changes)
        {
            if (before is not null) transaction.When(KvCompare.Value(account).EqualTo(before));
            transaction.Then(KvOperation.Put(account, after));
        }
        return (await transaction.CommitAsync()).Succeeded;
    }

    private Task TransferHotPairAsync() => _client.RunAsync(async tx =>
    {
        var source = await tx.IncrementAsync(_hotSource, -1);
        var target = await tx.IncrementAsync(_hotTarget, 1);
        if (source + target != 0) throw new InvalidOperationException("The two balances do not add up to zero.");
    }, Shared);

    private Task AddToHotPairAsync() => _client.RunAsync(async tx =>
    {
        await tx.AddAsync(_hotSource, -1);
        await tx.AddAsync(_hotTarget, 1);
    }, Shared);
}
