using System.Globalization;
using KvStore.Jepsen.Recording;
using KvStore.Linearizability;

namespace KvStore.Jepsen.Workloads;

/// <summary>
/// Transfers money between accounts. Each transfer is a transaction that requires both balances to be unchanged since
/// they were read, and each read sees all accounts atomically. The history is checked for strict serializability, which
/// is stronger than a constant total.
/// </summary>
internal sealed class BankWorkload : IWorkload
{
    private const int Accounts = 4;
    private const long Deposit = 100;
    private static readonly TimeSpan Rest = TimeSpan.FromMilliseconds(15);
    private readonly RotatingKeys _banks = new("bank", 4, TimeSpan.FromSeconds(8));

    public string PickCut(Random random) => $"{_banks.Pick(random)}.{random.Next(1, Accounts)}";

    public async Task StepAsync(RecordingClient actor, CancellationToken stop)
    {
        var bank = _banks.Pick(actor.Random);
        if (await ReadAsync(actor, bank) is { } balances && actor.Role == RecordingClientRole.Writer)
            await TransferAsync(actor, bank, balances);
        await ThinkTime.RestAsync(actor, Rest, stop);
    }

    public Task<bool> FinishAsync(RecordingClient actor) =>
        FinalReads.AllAsync(_banks.Used, async bank => await ReadAsync(actor, bank) is not null);

    /// <summary>Reads all balances. If the accounts do not exist yet, the same transaction creates them.</summary>
    private static async Task<long[]?> ReadAsync(RecordingClient actor, string bank)
    {
        var keys = Enumerable.Range(0, Accounts).Select(i => $"{bank}.{i}").ToList();
        var reads = keys.Select(TransactionStep.Get).ToList();
        var transaction =
            new Transaction([new KeyComparison(keys[0], Value.Absent)],
                [.. keys.Select(key => TransactionStep.Put(key, Text(Deposit))), .. reads], reads);
        if (await TransactionOperations.CallAsync(actor, transaction) is not { } answer)
            return null;
        return [.. answer.Found.Select(text => text is null ? 0 : long.Parse(text, CultureInfo.InvariantCulture))];
    }

    private static Task TransferAsync(RecordingClient actor, string bank, long[] balances)
    {
        var from = actor.Random.Next(Accounts);
        var to = (from + 1 + actor.Random.Next(Accounts - 1)) % Accounts;
        var amount = Math.Min(balances[from], 1 + actor.Random.Next(10));
        return TransactionOperations.CallAsync(actor, new Transaction(
            [new KeyComparison($"{bank}.{from}", Text(balances[from])),
                new KeyComparison($"{bank}.{to}", Text(balances[to]))],
            [TransactionStep.Put($"{bank}.{from}", Text(balances[from] - amount)),
                TransactionStep.Put($"{bank}.{to}", Text(balances[to] + amount))],
            []));
    }

    private static string Text(long amount) => amount.ToString(CultureInfo.InvariantCulture);
}
