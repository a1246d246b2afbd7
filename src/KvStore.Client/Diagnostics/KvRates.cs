using KvStore.Protocol.V1;

namespace KvStore.Client.Diagnostics;

/// <summary>Rates per second, estimated from a sample of the calls.</summary>
/// <param name="Operations">Reads, writes and lock claims. A transaction counts once for each of its keys.</param>
/// <param name="Bytes">The size of requests and responses.</param>
/// <param name="LockWaits">Waits for key locks, for named locks, and for a turn to update a contended key.</param>
/// <param name="LockWaitSeconds">The seconds spent in lock waits per second, which equals the average number of
/// waiters.</param>
public sealed record KvRates(double Operations, double Bytes, double LockWaits, double LockWaitSeconds)
{
    internal static KvRates From(CallRates rates) =>
        new(rates.Operations, rates.Bytes, rates.LockWaits, rates.LockWaitSeconds);
}
