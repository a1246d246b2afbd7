using Google.Protobuf;
using Grpc.Net.Client;
using KvStore.Bench.Etcd;

namespace KvStore.Bench;

/// <summary>etcd, or a peer that speaks its API, by unary calls, the callers spread over the endpoints.</summary>
internal sealed class EtcdTarget : ITarget
{
    public const int PutsPerTransaction = 64;

    private readonly BenchOptions _options;
    private readonly GrpcChannel[] _channels;
    private readonly KV.KVClient[] _clients;
    private readonly ByteString[] _keys;
    private readonly ByteString _value;
    private readonly TransferAccounts _accounts;

    public EtcdTarget(BenchOptions options)
    {
        _options = options;
        _channels = [
            .. options.Cluster.Endpoints.Select(
                e => GrpcChannel.ForAddress(e.Contains("://", StringComparison.Ordinal) ? e : $"http://{e}"))];
        _clients = [.. _channels.Select(c => new KV.KVClient(c))];
        var keys = new BenchKeys(options);
        _keys = [.. Enumerable.Range(0, keys.Count).Select(i => UnsafeByteOperations.UnsafeWrap(keys[i]))];
        _value = UnsafeByteOperations.UnsafeWrap(BenchKeys.Value(options));
        _accounts = new TransferAccounts(options.Callers, keys, CommitAsync);
    }

    public int OperationsPerCall => _options.Load == LoadKind.Txn64 ? PutsPerTransaction : 1;

    public ValueTask CallAsync(int caller, int index) => _options.Load switch
    {
        LoadKind.Get => GetAsync(caller, index),
        LoadKind.Put => FillAsync(caller, index),
        LoadKind.Transfer => _accounts.TransferAsync(caller),
        _ => TransactAsync(caller, index),
    };

    public async ValueTask FillAsync(int caller, int index) =>
        await ClientOf(caller).PutAsync(new PutRequest { Key = _keys[index], Value = _value });

    public ValueTask DisposeAsync()
    {
        foreach (var channel in _channels) channel.Dispose();
        return ValueTask.CompletedTask;
    }

    private async ValueTask GetAsync(int caller, int index)
    {
        if ((await ClientOf(caller).RangeAsync(new RangeRequest { Key = _keys[index] })).Kvs.Count != 1)
            throw new InvalidOperationException("A key that was written is missing.");
    }

    /// <summary>64 keys in a row: etcd refuses a transaction that puts one key twice.</summary>
    private async ValueTask TransactAsync(int caller, int index)
    {
        var request = new TxnRequest();
        for (var i = 0; i < PutsPerTransaction;
             i++)
            request.Success.Add(
                new RequestOp
                {
                    RequestPut = new PutRequest { Key = _keys[(index + i) % _keys.Length], Value = _value },
                });
        await ClientOf(caller).TxnAsync(request);
    }

    private async ValueTask<bool> CommitAsync(int caller, BalanceChange[] changes)
    {
        var request = new TxnRequest();
        foreach (var (account, before, after) in changes)
        {
            var key = UnsafeByteOperations.UnsafeWrap(account);
            var put = new PutRequest { Key = key, Value = ByteString.CopyFromUtf8(after) };
            request.Success.Add(new RequestOp { RequestPut = put });
            if (before is null) continue;
            request.Compare.Add(new Compare
            {
                Target = Compare.Types.CompareTarget.Value, Key = key, Value = ByteString.CopyFromUtf8(before),
            });
        }
        return (await ClientOf(caller).TxnAsync(request)).Succeeded;
    }

    private KV.KVClient ClientOf(int caller) => _clients[caller % _clients.Length];
}
