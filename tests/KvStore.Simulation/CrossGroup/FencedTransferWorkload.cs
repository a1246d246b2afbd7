using KvStore.Simulation.Clients;
using KvStore.Simulation.Running;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Simulation.CrossGroup;

/// <summary>
/// Runs bank transfers that have no compares and are protected only by a lock and its fencing token. Some lock holders
/// commit just when their lease expires, and some release the lock while their transaction is in flight.
/// </summary>
internal sealed class FencedTransferWorkload(SimulationRun run, string name) : TeamWorkload<Bank>(run, name)
{
    private static readonly TimeSpan LeaseTime = TimeSpan.FromSeconds(1), Spread = TimeSpan.FromMilliseconds(15);

    protected override Bank NewTeam(string label) => new(label, accountsPerRange: 1, Run.Findings);

    protected override async Task StepAsync(CrossGroupCaller caller, Bank bank, int member)
    {
        var (locks, random) = (new LockCaller(caller.Client), caller.Random);
        var lease = await locks.GrantAsync(bank.Label, LeaseTime);
        var expiry = Run.Cluster.Clock.Now + LeaseTime;
        var token = lease.IsNone ? 0 : await locks.AcquireAsync(bank.Label, lease);
        if (token == 0) return;
        var (from, to) = bank.PickPair(random);
        if (await caller.GetAsync(from) is not { } source || await caller.GetAsync(to) is not { } target) return;
        if (random.Chance(5) && expiry - Run.Cluster.Clock.Now > Spread)
            await Run.Cluster.DelayAsync(expiry - Run.Cluster.Clock.Now + random.Between(-Spread, Spread));
        var amount = 1 + random.Next(1000);
        var transfer = caller.TransactAsync(
            new Transaction { Success = { Bank.Add(from, source.Value, -amount), Bank.Add(to, target.Value, amount) } },
            new Fence { Lock = bank.Label, Token = token });
        await (random.Chance(40) ? Run.Cluster.DelayAsync(random.Between(TimeSpan.Zero, Spread)) : transfer);
        await locks.ReleaseAsync(bank.Label, token);
        await transfer;
        if (random.Chance(10)) await ReadLastAsync(caller, bank);
    }

    protected override async Task ReadLastAsync(CrossGroupCaller caller, Bank bank) =>
        bank.Audit("a snapshot of fenced accounts", await caller.ReadSnapshotAsync(bank.Spans));
}
