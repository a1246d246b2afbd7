using System.Diagnostics;
using System.Text.Json.Nodes;
using KvStore.Client;
using KvStore.Client.Transactions;
using KvStore.Jepsen.Recording;

namespace KvStore.Jepsen.Workloads.AcrossRanges;

/// <summary>
/// Transfers between accounts in all ranges, by <c>RunAsync</c> and by one-shot transactions. Each transfer also writes
/// a receipt. Readers add up the accounts, and occasionally audit the accounts together with all receipts.
/// </summary>
internal sealed class CrossBankWorkload : IWorkload
{
    private const int AmountMax = 30;
    private static readonly TimeSpan Rest = TimeSpan.FromMilliseconds(15);
    private readonly Stopwatch _age = Stopwatch.StartNew();
    private readonly Lock _gate = new();
    private TimeSpan _nextAudit;
    private int _transfers;

    public async Task PrepareAsync(WorkloadContext site, CancellationToken cancellationToken)
    {
        await site.Client.Current.Transaction().AcrossRanges()
            .Then(Bank.AccountKeys.Select(key => KvOperation.Put(key, Bank.Text(Bank.Deposit))))
            .CommitAsync(cancellationToken: cancellationToken);
        _age.Restart();
    }

    public async Task StepAsync(RecordingClient actor, CancellationToken stop)
    {
        if (actor.Role == RecordingClientRole.Writer) await TransferAsync(actor);
        else if (TryClaimAudit()) await AuditAsync(actor);
        else await ReadAsync(actor);
        await ThinkTime.RestAsync(actor, Rest, stop);
    }

    /// <summary>
    /// Audits the bank and then rewrites every account. That transaction needs a write lock on every account, so it
    /// fails if a key lock was left behind.
    /// </summary>
    public async Task<bool> FinishAsync(RecordingClient actor) =>
        await FinalReads.RepeatAsync(() => AuditAsync(actor))
        && await FinalReads.RepeatAsync(() => actor.WriteAsync("", "rewrite", null, RewriteAsync));

    private static Task<JsonNode?> RewriteAsync(KvClient client) => client.RunAsync(async tx =>
    {
        foreach (var key in Bank.AccountKeys) await tx.IncrementAsync(key, 0);
        return (JsonNode?)null;
    });

    /// <summary>
    /// Returns true if the caller should run the next audit, which reads all accounts and receipts. Each audit records
    /// more receipts than the last, so the interval between audits grows to keep the history's size linear in the
    /// length of the run.
    /// </summary>
    private bool TryClaimAudit()
    {
        lock (_gate)
        {
            if (_age.Elapsed < _nextAudit) return false;
            _nextAudit = (_age.Elapsed * 1.1) + TimeSpan.FromSeconds(0.5);
            return true;
        }
    }

    private static Task<bool> AuditAsync(RecordingClient actor) =>
        actor.ReadAsync("", BankHistory.Audit, async client =>
        await Bank.ScanAsync(await client.SnapshotAsync(), [KvRange.All]));

    private static Task<bool> ReadAsync(RecordingClient actor) => actor.Random.Next(10) switch
    {
        0 => actor.ReadAsync("", BankHistory.RunRead,
            client => client.RunAsync(tx => Bank.ScanAsync(tx, Bank.AccountRanges))),
        < 3 => actor.ReadAsync("", BankHistory.Read, async client =>
        {
            var result = await client.Transaction().AcrossRanges()
                .Then(Bank.AccountKeys.Select(key => KvOperation.Get(key))).CommitAsync();
            return Bank.Describe(result.Results.Cast<KvGetResult>().Select(get => get.Entry).OfType<KvEntry>());
        }),
        _ => actor.ReadAsync("", BankHistory.Snapshot, async client => await Bank.ScanAsync(
            await client.SnapshotAsync(Bank.AccountRanges), Bank.AccountRanges)),
    };

    private Task<bool> TransferAsync(RecordingClient actor)
    {
        var from = actor.Random.Next(Bank.Accounts);
        var to = (from + actor.Random.Next(1, Bank.Accounts)) % Bank.Accounts;
        var transfer = new Transfer(Interlocked.Increment(ref _transfers), from, to, actor.Random.Next(1, AmountMax));
        var isOneShot = actor.Random.Next(3) == 0;
        return actor.WriteAsync("", BankHistory.Transfer, transfer.ToJson(), async client =>
            await (isOneShot ? CommitOnceAsync(client, transfer) : RunAsync(client, transfer)));
    }

    /// <returns>False if the balance was too low.</returns>
    private static async Task<bool> RunAsync(KvClient client, Transfer transfer)
    {
        try
        {
            await client.RunAsync(async tx =>
            {
                if (await tx.IncrementAsync(transfer.FromKey, -transfer.Amount) < 0)
                    throw new InsufficientFundsException();
                await tx.IncrementAsync(transfer.ToKey, transfer.Amount);
                tx.Put(Bank.ReceiptKey(transfer.Id), "");
            });
            return true;
        }
        catch (InsufficientFundsException)
        {
            return false;
        }
    }

    /// <returns>False if the balance was too low or an account changed after it was read.</returns>
    private static async Task<bool> CommitOnceAsync(KvClient client, Transfer transfer)
    {
        if (await client.GetAsync(transfer.FromKey) is not { } source
            || await client.GetAsync(transfer.ToKey) is not { } target
            || Bank.Number(source.ValueText) < transfer.Amount)
            return false;
        var result = await client.Transaction().AcrossRanges()
            .When(KvCompare.Value(transfer.FromKey).EqualTo(source.ValueText),
                KvCompare.Value(transfer.ToKey).EqualTo(target.ValueText))
            .Then(KvOperation.Put(transfer.FromKey, Bank.Text(Bank.Number(source.ValueText) - transfer.Amount)),
                KvOperation.Put(transfer.ToKey, Bank.Text(Bank.Number(target.ValueText) + transfer.Amount)),
                KvOperation.Put(Bank.ReceiptKey(transfer.Id), ""))
            .CommitAsync();
        return result.Succeeded;
    }

    private sealed class InsufficientFundsException : Exception;
}
