using KvStore.Jepsen.Apis;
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
        _lease = await clients.Apis.InTurn(0).GrantAsync(TtlMillisecondsMax);
        await RepeatAsync(1 + Waiting, Callers, async i =>
        {
            var api = clients.Apis.InTurn(i);
            await ClaimAsync(api, "queue", await api.GrantAsync(TtlMillisecondsMax));
        });
        await clients.Apis.EachAsync<INativeApi>(NodeApis.DefaultKeyspace, async api =>
        {
            await ExpectAsync(Invalid, $"{NameBytes}", () => ClaimAsync(api, new string('n', NameBytes + 1), _lease));
            await ExpectAsync(Invalid, $"{ValueBytes}", () => ClaimAsync(api, "value", _lease, ValueBytes + 1));
            await ExpectAsync(Exhausted, Full, () => ClaimAsync(api, "queue", _lease));
            await ClaimAsync(api, "there is room for other locks", _lease);
        });
        await ExhaustAsync(Full, TableBytes / ValueBytes - Waiting, Callers,
            i => ClaimAsync(clients.Apis.InTurn(i), $"{i}", _lease));
    }

    public Task CheckAsync(LimitClients clients) => clients.Apis.EachAsync<INativeApi>(NodeApis.DefaultKeyspace,
        api => ExpectAsync(Exhausted, Full, () => ClaimAsync(api, "one more", _lease)));

    private static Task ClaimAsync(INativeApi api, string name, ulong lease, int valueBytes = ValueBytes) =>
        api.ClaimAsync(name.PadRight(NameBytes, '.'), lease, Bytes(valueBytes));
}
