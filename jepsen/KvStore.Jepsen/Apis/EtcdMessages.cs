using Google.Protobuf;
using Grpc.Core;
using KvStore.Etcd.V3;
using TransactionOperation = KvStore.Protocol.V1.TransactionOperation;

namespace KvStore.Jepsen.Apis;

/// <summary>The translations that the etcd API and its JSON gateway share.</summary>
internal static class EtcdMessages
{
    /// <summary>As in etcd, the size limit of a value applies to the whole request.</summary>
    public const int FramingBytes = 64;

    public static TxnRequest TransactionOf(IEnumerable<TransactionOperation> operations) => new()
    {
        Success =
        {
            operations.Select(operation => operation switch
            {
                { Get: { } get } => new RequestOp
                {
                    RequestRange = new() { Key = get.Key, RangeEnd = get.End, CountOnly = get.CountOnly },
                },
                { Put: { } put } => new RequestOp { RequestPut = new() { Key = put.Key, Value = put.Value } },
                _ => new RequestOp { RequestTxn = TransactionOf(operation.Transaction.Success) },
            }),
        },
    };

    /// <summary>Returns the items of <see cref="IWatchApi.WatchAsync"/> for one response.</summary>
    public static IEnumerable<ByteString?> ValuesOf(WatchResponse response) => response.Canceled
        ? throw new RpcException(new Status(StatusCode.Aborted, response.CancelReason))
        : [null, .. response.Events.Select(change => change.Kv.Value)];
}
