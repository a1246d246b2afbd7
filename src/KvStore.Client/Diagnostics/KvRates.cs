using KvStore.Protocol.V1;

namespace KvStore.Client.Diagnostics;

/// <summary>Rates per second, estimated from a sample of the calls.</summary>
/// <param name="Operations">Reads, writes and lock claims. A transaction counts once for each of its keys.</param>
/// <param name="Bytes">The size of requests and responses.</param>
/// <param name="LockWaits">Waits for key locks, turns and named locks.</param>
/// <param name="LockWaitSeconds">The duration of these waits, which equals the average number of waiters.</param>
public sealed record KvRates(double Operations, double Bytes, double LockWaits, double LockWaitSeconds)
{
    internal static KvRates From(CallRates rates) =>
        new(rates.Operations, rates.Bytes, rates.LockWaits, rates.LockWaitSeconds);
}
