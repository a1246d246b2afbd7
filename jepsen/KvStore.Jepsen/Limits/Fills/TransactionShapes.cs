using Google.Protobuf;
using KvStore.Jepsen.Apis;
using KvStore.Protocol.V1;
using static KvStore.Jepsen.Limits.LimitClients;

namespace KvStore.Jepsen.Limits.Fills;

/// <summary>
/// Sends concurrent transactions that are well-formed, so that a node reads all of them, and that consist of tiny
/// operations or of patches with tiny tokens.
/// </summary>
internal sealed class TransactionShapes : ILimit
{
    public async Task FillAsync(LimitClients clients)
    {
        var get = new TransactionOperation { Get = new() { Key = Key("") } };
        await clients.ApisWithoutRetries.EachAsync<ITransactionApi>(
            api => SendAsync(api, 4, "150,000 gets", [.. Enumerable.Repeat(get, 150_000)]));
        await clients.ApisWithoutRetries.EachAsync<INativeApi>(NodeApis.DefaultKeyspace, async api =>
        {
            await SendAsync(api, 4, "an excessive patch of 6 MB", [Merge(0, 6_000_000)]);
            await SendAsync(api, 8, "three patches of 1 MB",
                [.. Enumerable.Range(0, 3).Select(i => Merge(i, 1_000_000))]);
        });

        async Task SendAsync(ITransactionApi api, int callers, string content, TransactionOperation[] operations)
        {
            var what = $"{callers} transactions with {content}";
            await RepeatAsync(callers, callers, _ => Overload.SendAsync(what, () => api.CommitAsync(operations)));
            await Overload.CheckRecoveryAsync(clients, what);
        }
    }

    private static TransactionOperation Merge(int key, int bytes)
    {
        var patch = ByteString.CopyFromUtf8($"[{string.Join(',', Enumerable.Repeat('0', bytes / 2))}]");
        return new() { Put = new() { Key = Key($"merged/{key}"), Update = new() { JsonMergePatch = patch } } };
    }
}
