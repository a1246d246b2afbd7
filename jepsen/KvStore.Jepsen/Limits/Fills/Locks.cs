using KvStore.Protocol.V1.Locking;
using static KvStore.Jepsen.Limits.LimitClients;
using static KvStore.Jepsen.Limits.Refusals;

namespace KvStore.Jepsen.Limits.Fills;

/// <summary>
/// Fills the wait queue of one lock and then the whole lock table, using names and values of the maximum size.
/// </summary>
internal sealed class Locks : ILimit
{
    private const int NameBytes = 1024, ValueBytes = 4096, Waiting = 10_000, TableBytes = 64 * Mebibyte, Callers = 64;
    private const string Full = "the limit of waiters for this lock, or the limit of locks";
    private ulong _lease;

    public async Task FillAsync(LimitClients clients)
    {
        _lease = await clients.GrantAsync();
        await ExpectAsync(Invalid, $"{NameBytes}", () => ClaimAsync(clients, new string('n', NameBytes + 1), _lease));
        await ExpectAsync(Invalid, $"{ValueBytes}", () => ClaimAsync(clients, "value", _lease, ValueBytes + 1));
        await RepeatAsync(1 + Waiting, Callers,
            async _ => await ClaimAsync(clients, "queue", await clients.GrantAsync()));
        await ExpectAsync(Exhausted, Full, () => ClaimAsync(clients, "queue", _lease));
        await ClaimAsync(clients, "there is room for other locks", _lease);
        await ExhaustAsync(Full, TableBytes / ValueBytes - Waiting, Callers,
            i => ClaimAsync(clients, $"{i}", _lease));
    }

    public Task CheckAsync(LimitClients clients) =>
        ExpectAsync(Exhausted, Full, () => ClaimAsync(clients, "one more", _lease));

    private static Task<AcquireLockResponse> ClaimAsync(LimitClients clients, string name, ulong lease,
        int valueBytes = ValueBytes) => new Protocol.V1.Locking.Lock.LockClient(clients.Channel).AcquireAsync(new()
        {
            Name = name.PadRight(NameBytes, '.'), Lease = lease, Value = Bytes(valueBytes), WaitMs = 1,
            WaitEnd = WaitEnd.KeepPlace,
        }).ResponseAsync;
}
