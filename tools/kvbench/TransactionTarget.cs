using KvStore.Client;
using KvStore.Client.Transactions;

namespace KvStore.Bench;

/// <summary>Transactions across ranges through this repository's SDK.</summary>
internal sealed class TransactionTarget : ITarget
{
    // These keys lie in different ranges, and no other load writes values to them that are not numbers.
    private const string HotSource = "b-hot", HotTarget = "j-hot";
    private readonly LoadKind _load;
    private readonly KvClient _client;
    private readonly TransferAccounts _accounts;

    public TransactionTarget(BenchOptions options, KvClient client)
    {
        (_load, _client) = (options.Load, client);
        _accounts = new TransferAccounts(options.Callers, new BenchKeys(options), CommitAsync);
    }

    public int OperationsPerCall => 1;

    public ValueTask CallAsync(int caller, int index) =>
        _load == LoadKind.Transfer ? _accounts.TransferAsync(caller) : new ValueTask(TransferHotPairAsync());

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
        return (await transaction.CommitAsync().ConfigureAwait(false)).Succeeded;
    }

    private Task TransferHotPairAsync() => _client.RunAsync(async tx =>
    {
        var source = await tx.IncrementAsync(HotSource, -1).ConfigureAwait(false);
        var target = await tx.IncrementAsync(HotTarget, 1).ConfigureAwait(false);
        if (source + target != 0) throw new InvalidOperationException("The two balances do not add up to zero.");
    });
}
