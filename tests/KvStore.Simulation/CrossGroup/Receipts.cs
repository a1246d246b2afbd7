using KvStore.Simulation.Clients;
using KvStore.Simulation.Running;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Simulation.CrossGroup;

/// <summary>
/// Supplies extra puts ("receipts") for transfer transactions. The puts overwrite a few keys with a lease, with a TTL
/// or permanently, so that some keys expire while a transaction has locked them. A permanent value must never expire,
/// and every other value must expire eventually.
/// </summary>
internal sealed class Receipts(SimulationRun run, string workload)
{
    private const string Check = "expiry";
    private const string Expiring = "expiring", Permanent = "permanent", Inherited = "inherited";
    private static readonly TimeSpan LeaseTime = TimeSpan.FromSeconds(1), ExpiryMax = TimeSpan.FromSeconds(15);

    private readonly SortedSet<string> _keys = new(StringComparer.Ordinal);
    private LeaseId _lease;
    private long _leaseUsedUntil;

    public async Task<TransactionOperation> NextAsync(CrossGroupCaller caller, string label)
    {
        var random = caller.Random;
        var key = $"{random.Pick(Steps.RangeLetters)}-{label}-receipt";
        _keys.Add(key);
        var kind = random.Next(10);
        if (kind == 0) return Steps.Put(key, Permanent);
        var operation = Steps.Put(key, kind < 3 ? Inherited : Expiring);
        if (kind < 3)
        {
            // A put with KeepLease requires an existing key. This case tests that a key cannot expire between the
            // Prepare and Finish steps of the commit.
            operation.Put.KeepLease = true;
            return new() { Transaction = new() { Compares = { Steps.Exists(key) }, Success = { operation } } };
        }
        if (kind < 7 && await LeaseAsync(caller.Client) is { IsNone: false } lease) operation.Put.Lease = lease.Value;
        else operation.Put.TtlMs = (ulong)random.Between(200, 1500);
        return operation;
    }

    public async Task AwaitExpiryAsync(CrossGroupCaller caller)
    {
        var until = run.Cluster.Clock.Now + ExpiryMax;
        foreach (var key in _keys)
            while (!run.IsHalted && await caller.GetAsync(key) is { Value: { } value }
                && ValueTag.PayloadOf(value) == Expiring)
            {
                if (run.Cluster.Clock.Now > until)
                    run.Findings.Report(Check, $"{workload}: \"{key}\" has outlived its lease or TTL with {value}");
                await run.Cluster.DelayAsync(TimeSpan.FromMilliseconds(100));
            }
    }

    public void Finish()
    {
        foreach (var key in _keys)
            foreach (var write in run.CrossGroup.Log.Of(run.RangeOf(key)!.Id))
                if (write is { Value: null, Previous: { } previous } && write.Key == key
                    && ValueTag.PayloadOf(previous) == Permanent)
                    run.Findings.Report(Check, $"{workload}: a value without a lease or TTL was collected: {write}");
    }

    /// <summary>
    /// Returns the lease that the clients share, and replaces it only after 1.2 times its TTL. The lease therefore
    /// expires during some transactions.
    /// </summary>
    private async Task<LeaseId> LeaseAsync(SimulatedClient client)
    {
        if (client.Time < _leaseUsedUntil) return _lease;
        _leaseUsedUntil = client.Time + (long)(1.2 * LeaseTime.TotalNanoseconds);
        return _lease = await new LockCaller(client).GrantAsync(workload, LeaseTime);
    }
}
