using Google.Protobuf;
using KvStore.Simulation.Clients;
using KvStore.Simulation.Running;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Simulation.CrossGroup;

/// <summary>
/// Transfers money between accounts in different ranges, while snapshots and read-only transactions verify the total.
/// Some transfers also write a key with a lease or a TTL, and some reserve their accounts after a conflict.
/// </summary>
internal class TransferWorkload(SimulationRun run, string name) : TeamWorkload<Bank>(run, name)
{
    private const int AccountsPerRange = 4;

    private readonly Receipts _receipts = new(run, name);

    public override async Task ReadAllAsync(SimulatedClient client)
    {
        await base.ReadAllAsync(client);
        await _receipts.AwaitExpiryAsync(new CrossGroupCaller(client));
    }

    public override void Finish() => _receipts.Finish();

    protected override Bank NewTeam(string label) => new(label, AccountsPerRange, Run.Findings);

    protected override async Task StepAsync(CrossGroupCaller caller, Bank bank, int member)
    {
        switch (caller.Random.Next(100))
        {
            case < 10: bank.Audit("a snapshot", await caller.ReadSnapshotAsync(bank.Spans)); break;
            case < 14: bank.Audit("a transaction", await caller.ReadAtomicallyAsync(bank.Spans)); break;
            default: await TransferAsync(caller, bank); break;
        }
    }

    protected override async Task ReadLastAsync(CrossGroupCaller caller, Bank bank) =>
        bank.Audit("the last snapshot", await caller.ReadSnapshotAsync(bank.Spans));

    private async Task TransferAsync(CrossGroupCaller caller, Bank bank)
    {
        var (from, to) = bank.PickPair(caller.Random);
        if (await TryAsync(caller, bank, from, to, ByteString.Empty) is not { Succeeded: false }) return;
        var reservation = caller.Random.Chance(40) ? await caller.ReserveAsync([from, to]) : ByteString.Empty;
        // Some clients abandon their reservation, and some use it after it has expired.
        if (!reservation.IsEmpty && caller.Random.Chance(4)) return;
        if (!reservation.IsEmpty && caller.Random.Chance(4))
            await Run.Cluster.DelayAsync(caller.Random.Between(TimeSpan.FromSeconds(0.8), TimeSpan.FromSeconds(1.2)));
        await TryAsync(caller, bank, from, to, reservation);
    }

    private async Task<TransactionResponse?> TryAsync(CrossGroupCaller caller, Bank bank, string from, string to,
        ByteString reservation)
    {
        var random = caller.Random;
        var transaction = new Transaction { Reservation = reservation };
        var amount = 1 + random.Next(1000);
        foreach (var (account, change) in new[] { (from, -amount), (to, amount) })
        {
            if (await caller.GetAsync(account) is not { } read) return null;
            transaction.Compares.Add(
                random.Chance(50) ? Steps.Holds(account, read.Value) : Steps.Unchanged(account, read.Revision));
            transaction.Success.Add(Bank.Add(account, read.Value, change));
        }
        // Sometimes also read a random account, so that the transfer depends on a range that it may not write to.
        if (random.Chance(15)) transaction.Success.Insert(0, Steps.Get(bank.PickAccount(random)));
        if (random.Chance(15)) transaction.Success.Add(await _receipts.NextAsync(caller, bank.Label));
        return await caller.TransactAsync(transaction);
    }
}
