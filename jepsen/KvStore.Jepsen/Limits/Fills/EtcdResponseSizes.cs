using KvStore.Etcd.V3;
using static KvStore.Jepsen.Limits.LimitClients;
using static KvStore.Jepsen.Limits.Refusals;

namespace KvStore.Jepsen.Limits.Fills;

/// <summary>
/// Tests the limits on the size of an etcd transaction's response. A transaction that writes has a lower limit than one
/// that only reads.
/// </summary>
internal sealed class EtcdResponseSizes : ILimit
{
    private const int WritingMebibytesMax = 64;

    public async Task FillAsync(LimitClients clients)
    {
        await clients.PutAsync(Key("response"), Mebibyte - 1024, EtcdKeyspace);
        var put = new RequestOp { RequestPut = new() { Key = Key("written") } };
        var writingMax = Math.Min(WritingMebibytesMax, clients.Sizes.MemoryMebibytes / 16);
        await ReadAsync(clients, writingMax, put);
        await ExpectAsync(Invalid, $"{writingMax * Mebibyte}", () => ReadAsync(clients, writingMax + 1, put));
        var readOnlyMax = clients.Sizes.MemoryMebibytes / 8;
        await ReadAsync(clients, readOnlyMax);
        await ExpectAsync(Invalid, $"{readOnlyMax} MiB", () => ReadAsync(clients, readOnlyMax + 1));
    }

    /// <summary>Runs a transaction that reads the same value of almost 1 MiB once per requested mebibyte.</summary>
    private static Task<TxnResponse> ReadAsync(LimitClients clients, int mebibytes, params RequestOp[] writes)
    {
        var reads = Enumerable.Repeat(new RequestOp { RequestRange = new() { Key = Key("response") } }, mebibytes);
        return clients.EtcdKv.TxnAsync(new TxnRequest { Success = { reads, writes } }).ResponseAsync;
    }
}
