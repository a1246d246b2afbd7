using System.Diagnostics;
using KvStore.Jepsen.Apis;
using KvStore.Protocol.V1;
using static KvStore.Jepsen.Limits.LimitClients;

namespace KvStore.Jepsen.Limits.Fills;

/// <summary>
/// Fills a group's space for idempotency keys, with the write ids that the HTTP API derives from them. Each key stores
/// the result of a failed compare-and-swap, which is almost as large as a result that is never discarded.
/// </summary>
internal sealed class IdempotencyKeys : ILimit
{
    private const string Full = "idempotency keys";
    private const int ValueBytes = 900;
    private const ulong NamedSession = 1UL << 31, FirstSequence = 1UL << 40;

    /// <summary>
    /// How long the test may assume that an idempotency key is still stored. Keys expire after five minutes.
    /// </summary>
    private static readonly TimeSpan Retention = TimeSpan.FromMinutes(4);

    private readonly Stopwatch _age = new();

    public async Task FillAsync(LimitClients clients)
    {
        await clients.PutAsync(Key("idempotent"), ValueBytes);
        _age.Start();
        var keysMax = clients.Sizes.GroupMebibytes * Mebibyte / 2 / ValueBytes;
        await Refusals.ExhaustAsync(Full, keysMax, 64, i => SwapAsync(clients, i));
        await clients.Apis.EachAsync<HttpAdapter>(
            http => Refusals.ExhaustAsync(Full, keysMax, 1, i => http.MergeOnceAsync("z/keyed", "{}", $"fill-{i}")));
        await clients.PutAsync(Key("idempotent"), 0);
    }

    public async Task CheckAsync(LimitClients clients)
    {
        if (_age.Elapsed < Retention && (await SwapAsync(clients, 0)).Current?.Value.Length != ValueBytes)
            throw new InvalidOperationException("A repeated write did not return the result of its idempotency key.");
    }

    private static Task<CompareAndSwapResponse> SwapAsync(LimitClients clients, int key) =>
        clients.Kv.CompareAndSwapAsync(new CompareAndSwapRequest
        {
            Key = Key("idempotent"), NewValue = Key("new"),
            WriteId = new WriteId
            {
                SessionGroup = NamedSession, SessionIndex = (ulong)key + 1, LowestAwaited = FirstSequence,
                Sequence = FirstSequence + 1,
            },
        }).ResponseAsync;
}
