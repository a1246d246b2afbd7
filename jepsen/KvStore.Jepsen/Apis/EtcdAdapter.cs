using System.Runtime.CompilerServices;
using Google.Protobuf;
using Grpc.Core;
using Grpc.Net.Client;
using KvStore.Etcd.V3;
using KvStore.Jepsen.Apis.Bodies;
using TransactionOperation = KvStore.Protocol.V1.TransactionOperation;

namespace KvStore.Jepsen.Apis;

/// <summary>The etcd API over gRPC. Its calls have no deadline, so the node's default applies.</summary>
internal sealed class EtcdAdapter(GrpcChannel channel) : ITransactionApi, IWatchApi
{
    private readonly KV.KVClient _kv = new(channel);

    public string Name => "etcd";

    public string Keyspace => NodeApis.EtcdKeyspace;

    public int FramingBytes => EtcdMessages.FramingBytes;

    public async Task<ByteString?> GetAsync(ByteString key, CancellationToken cancellationToken) =>
        (await _kv.RangeAsync(new() { Key = key }, cancellationToken: cancellationToken)).Kvs.SingleOrDefault()?.Value;

    public async Task PutAsync(ByteString key, ByteString value, CancellationToken cancellationToken) =>
        await _kv.PutAsync(new() { Key = key, Value = value }, cancellationToken: cancellationToken);

    public async Task CommitAsync(IEnumerable<TransactionOperation> operations) =>
        await _kv.TxnAsync(EtcdMessages.TransactionOf(operations));

    public async IAsyncEnumerable<ByteString?> WatchAsync(ByteString key,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        using var call = new Watch.WatchClient(channel).Watch(cancellationToken: cancellationToken);
        await call.RequestStream.WriteAsync(new() { CreateRequest = new() { Key = key } }, cancellationToken);
        await foreach (var response in call.ResponseStream.ReadAllAsync(cancellationToken))
            foreach (var value in EtcdMessages.ValuesOf(response)) yield return value;
    }

    public Task<IEnumerable<BodyRoute>> ListRoutesAsync(int valueBytesMax) =>
        Task.FromResult(ProtobufBodies.RoutesOf(channel, valueBytesMax, KV.Descriptor, Lease.Descriptor));
}
