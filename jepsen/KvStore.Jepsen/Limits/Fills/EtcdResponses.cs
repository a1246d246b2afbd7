using KvStore.Etcd.V3;
using static KvStore.Jepsen.Limits.LimitClients;
using static KvStore.Jepsen.Limits.Refusals;

namespace KvStore.Jepsen.Limits.Fills;

/// <summary>Tests the response size limits of the etcd API, for both a writing and a read-only transaction.</summary>
internal sealed class EtcdResponses : ILimit
{
    public async Task FillAsync(LimitClients clients)
    {
        await clients.PutAsync(Key("response"), Mebibyte - 1024, EtcdKeyspace);
        var (write, eighth) = (new RequestOp { RequestPut = new() { Key = Key("written") } },
            clients.Sizes.MemoryMebibytes / 8);
        await ReadAsync(eighth);
        await ExpectAsync(Invalid, $"{eighth} MiB", () => ReadAsync(eighth + 1));
        await ReadAsync(64, write);
        await ExpectAsync(Invalid, $"{64 * Mebibyte}", () => ReadAsync(65, write));

        Task ReadAsync(int mebibytes, params RequestOp[] writes) => clients.EtcdKv.TxnAsync(new TxnRequest
        {
            Success =
            {
                Enumerable.Repeat(new RequestOp { RequestRange = new() { Key = Key("response") } }, mebibytes), writes,
            },
        }).ResponseAsync;
    }
}
