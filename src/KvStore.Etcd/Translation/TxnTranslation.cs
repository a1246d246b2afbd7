using KvStore.Etcd.V3;
using Native = KvStore.Protocol.V1;

namespace KvStore.Etcd.Translation;

/// <summary>
/// Translates etcd's transactions to native ones and their results back. Each operation becomes exactly one native
/// operation, so that results are matched by position.
/// </summary>
internal static class TxnTranslation
{
    /// <summary>
    /// Whether any read, put or delete in either branch matches the predicate, including those of nested transactions.
    /// </summary>
    public static bool Contains(TxnRequest request, Func<RequestOp, bool> matches)
    {
        for (var i = 0; i < request.Success.Count + request.Failure.Count; i++)
        {
            var operation = i < request.Success.Count ? request.Success[i] : request.Failure[i - request.Success.Count];
            if (operation.RequestTxn is { } nested ? Contains(nested, matches) : matches(operation)) return true;
        }
        return false;
    }

    public static Native.TransactionRequest ToNative(TxnRequest request)
    {
        var native = new Native.TransactionRequest();
        for (var i = 0; i < request.Compare.Count; i++) CompareTranslation.Add(request.Compare[i], native.Compares);
        for (var i = 0; i < request.Success.Count; i++) native.Success.Add(ToNative(request.Success[i]));
        for (var i = 0; i < request.Failure.Count; i++) native.Failure.Add(ToNative(request.Failure[i]));
        return native;
    }

    /// <summary>
    /// Returns the response, whose outermost header the caller sets. As in etcd, the results before the first write
    /// report the revision that preceded the transaction, and a nested transaction has an empty header.
    /// </summary>
    public static TxnResponse ToResponse(TxnRequest request, Native.TransactionResponse result)
    {
        var after = (long)result.Revision;
        var current = HasWritten(result) ? after - 1 : after;
        return ToResponse(request, result, ref current, after);
    }

    private static Native.TransactionOperation ToNative(RequestOp operation) => operation.RequestCase switch
    {
        RequestOp.RequestOneofCase.RequestRange =>
            new() { Get = RangeTranslation.ToTransactionGet(operation.RequestRange) },
        RequestOp.RequestOneofCase.RequestPut => new() { Put = ToNative(operation.RequestPut) },
        RequestOp.RequestOneofCase.RequestDeleteRange => ToNative(operation.RequestDeleteRange),
        _ => new() { Transaction = ToNative(operation.RequestTxn) },
    };

    private static Native.TransactionPut ToNative(PutRequest put) => new()
    {
        Key = put.Key, Value = put.Value, Lease = (ulong)put.Lease, ReturnPrevious = put.PrevKv,
        KeepValue = put.IgnoreValue, KeepLease = put.IgnoreLease,
    };

    private static Native.TransactionOperation ToNative(DeleteRangeRequest request)
    {
        var interval = new EtcdInterval(request.Key, request.RangeEnd);
        // Deleting an empty interval has no effect, so it is translated to a read.
        if (interval.IsEmpty) return new() { Get = new Native.TransactionGet { Key = request.Key, CountOnly = true } };
        var delete = new Native.TransactionDelete { Key = request.Key, ReturnPrevious = request.PrevKv };
        if (interval.HasEnd) delete.End = interval.End;
        return new() { Delete = delete };
    }

    private static bool HasWritten(Native.TransactionResponse response)
    {
        for (var i = 0; i < response.Results.Count; i++)
            if (IsWrite(response.Results[i]) || (response.Results[i].Transaction is { } nested && HasWritten(nested)))
                return true;
        return false;
    }

    private static bool IsWrite(Native.TransactionResult result) =>
        result.Put is not null || result.Delete?.Deleted > 0;

    private static TxnResponse ToResponse(TxnRequest request, Native.TransactionResponse result, ref long current,
        long after)
    {
        var response = new TxnResponse { Succeeded = result.Succeeded };
        var branch = result.Succeeded ? request.Success : request.Failure;
        for (var i = 0; i < branch.Count; i++)
        {
            if (IsWrite(result.Results[i])) current = after;
            if (branch[i].RequestTxn is not { } nested)
            {
                response.Responses.Add(ToResponse(branch[i], result.Results[i], new() { Revision = current }));
                continue;
            }
            var inner = ToResponse(nested, result.Results[i].Transaction, ref current, after);
            inner.Header = new ResponseHeader();
            response.Responses.Add(new ResponseOp { ResponseTxn = inner });
        }
        return response;
    }

    private static ResponseOp ToResponse(RequestOp operation, Native.TransactionResult result, ResponseHeader header)
    {
        if (operation.RequestRange is { } request)
        {
            var range = RangeTranslation.ToResponse(request, result.Get);
            range.Header = header;
            return new ResponseOp { ResponseRange = range };
        }
        if (result.Put is { } put)
        {
            var previous = put.Previous is null ? null : RangeTranslation.ToEtcd(put.Previous);
            return new ResponseOp { ResponsePut = new PutResponse { Header = header, PrevKv = previous } };
        }
        var deletion = new DeleteRangeResponse { Header = header };
        if (result.Delete is { } delete)
        {
            deletion.Deleted = (long)delete.Deleted;
            deletion.PrevKvs.AddRange(delete.Previous.Select(RangeTranslation.ToEtcd));
        }
        return new ResponseOp { ResponseDeleteRange = deletion };
    }
}
