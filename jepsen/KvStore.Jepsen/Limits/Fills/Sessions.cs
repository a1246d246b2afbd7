using KvStore.Protocol.V1;
using static KvStore.Jepsen.Limits.LimitClients;

namespace KvStore.Jepsen.Limits.Fills;

/// <summary>
/// Fills a group's session table until the oldest session expires. Each session stores the result of a failed
/// compare-and-swap, which contains a 1 MiB value.
/// </summary>
internal sealed class Sessions : ILimit
{
    private readonly List<WriteId> _writes = [];

    public async Task FillAsync(LimitClients clients)
    {
        await clients.PutAsync(Key("session"), Mebibyte);
        for (var i = 0; i <= clients.Sizes.GroupMebibytes; i++)
        {
            var session = await clients.Kv.OpenSessionAsync(new OpenSessionRequest { Key = Key("session") });
            _writes.Add(new()
            {
                SessionGroup = session.SessionGroup, SessionIndex = session.SessionIndex, Sequence = 1,
                LowestAwaited = 1,
            });
            await SwapAsync(clients, _writes[^1]);
        }
        await Refusals.ExpectAsync("SessionExpired", "session", () => SwapAsync(clients, _writes[0]));
        await clients.PutAsync(Key("session"), 0);
    }

    public async Task CheckAsync(LimitClients clients)
    {
        if ((await SwapAsync(clients, _writes[^1])).Current?.Value.Length != Mebibyte)
            throw new InvalidOperationException("A repeated write did not return the result that its session kept.");
    }

    private static Task<CompareAndSwapResponse> SwapAsync(LimitClients clients, WriteId write) => clients.Kv
        .CompareAndSwapAsync(new() { Key = Key("session"), NewValue = Key("new"), WriteId = write }).ResponseAsync;
}
