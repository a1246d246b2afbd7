using Grpc.Core;
using KvStore.Etcd.V3;

namespace KvStore.Etcd.Translation;

/// <summary>
/// The checks that etcd makes before it looks at the store, in etcd's order. Each throws an <see cref="RpcException"/>.
/// </summary>
internal static class RequestChecks
{
    public static void Check(RangeRequest request)
    {
        if (request.Key.IsEmpty) throw EtcdError.EmptyKey.ToException();
        if (request.SortOrder is < RangeRequest.Types.SortOrder.None or > RangeRequest.Types.SortOrder.Descend
            || request.SortTarget is < RangeRequest.Types.SortTarget.Key or > RangeRequest.Types.SortTarget.Value)
            throw EtcdError.InvalidSortOption.ToException();
    }

    public static void Check(PutRequest request)
    {
        if (request.Key.IsEmpty) throw EtcdError.EmptyKey.ToException();
        if (request.IgnoreValue && !request.Value.IsEmpty) throw EtcdError.ValueProvided.ToException();
        if (request.IgnoreLease && request.Lease != 0) throw EtcdError.LeaseProvided.ToException();
    }

    public static void Check(DeleteRangeRequest request)
    {
        if (request.Key.IsEmpty) throw EtcdError.EmptyKey.ToException();
    }

    public static void Check(TxnRequest request)
    {
        for (var i = 0; i < request.Compare.Count; i++)
            if (request.Compare[i].Key.IsEmpty) throw EtcdError.EmptyKey.ToException();
        for (var i = 0; i < request.Success.Count; i++) Check(request.Success[i]);
        for (var i = 0; i < request.Failure.Count; i++) Check(request.Failure[i]);
    }

    private static void Check(RequestOp operation)
    {
        switch (operation.RequestCase)
        {
            case RequestOp.RequestOneofCase.RequestRange: Check(operation.RequestRange); break;
            case RequestOp.RequestOneofCase.RequestPut: Check(operation.RequestPut); break;
            case RequestOp.RequestOneofCase.RequestDeleteRange: Check(operation.RequestDeleteRange); break;
            case RequestOp.RequestOneofCase.RequestTxn: Check(operation.RequestTxn); break;
            default: throw EtcdError.KeyNotFound.ToException();
        }
    }
}
