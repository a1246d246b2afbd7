using Google.Protobuf;
using KvStore.Etcd.V3;
using static KvStore.Etcd.V3.Compare.Types;
using SortOrder = KvStore.Etcd.V3.RangeRequest.Types.SortOrder;

namespace KvStore.Grpc.Tests.Etcd;

/// <summary>
/// Every case in which KvStore is not expected to answer like etcd 3.4. Those that also differ from etcd 3.6 are listed
/// in docs/reference/etcd-api.md. Where possible, the test checks an equivalent request or a stated outcome.
/// </summary>
internal static class DeliberateDifferences
{
    /// <summary>Returns the request to which etcd gives the answer that KvStore must give to the original.</summary>
    public static IMessage ForEtcd(IMessage request)
    {
        var copy = request.Descriptor.Parser.ParseFrom(request.ToByteString());
        foreach (var part in PartsOf(copy))
        {
            // With a limit and no order, etcd sorts only the first keys of the interval. KvStore sorts all of them.
            if (part is RangeRequest { SortOrder: SortOrder.None, SortTarget: not 0 } range)
                range.SortOrder = SortOrder.Ascend;
            // In a transaction, etcd takes a negative revision for a compacted one. For KvStore it is the newest.
            if (request is TxnRequest && part is RangeRequest { Revision: < 0 } newest) newest.Revision = 0;
            // etcd does not notice a put inside a delete without an end. KvStore refuses it as a duplicate key.
            if (part is DeleteRangeRequest delete && delete.RangeEnd == RequestGenerator.Unbounded)
                delete.RangeEnd = RequestGenerator.AboveAllKeys;
            // etcd accepts one compaction at revision 0, which discards nothing. KvStore always refuses it.
            if (part is CompactionRequest { Revision: 0 } nothing) nothing.Revision = -1;
            // Not a difference: later requests must not race with etcd's compaction in the background.
            if (part is CompactionRequest compaction) compaction.Physical = true;
        }
        return copy;
    }

    /// <summary>Whether KvStore must refuse a request as an invalid argument that etcd 3.4 would accept.</summary>
    public static bool IsRefusedOnlyByKvStore(IMessage request) =>
        // As etcd 3.6. An unknown sort target can crash etcd 3.4.
        PartsOf(request).Any(part => part is RangeRequest range
            && !(Enum.IsDefined(range.SortOrder) && Enum.IsDefined(range.SortTarget)))
        // etcd does not notice a put that a later nested transaction deletes. KvStore refuses it as a duplicate key.
        || PartsOf(request).Any(part => part is TxnRequest transaction
            && (DeletesEarlierNestedPut(transaction.Success) || DeletesEarlierNestedPut(transaction.Failure)));

    /// <summary>KvStore orders a key's negative lease id above all positive ones. Equality is the same.</summary>
    public static bool IsComparable(Compare compare, List<long> leases) => !leases.Exists(lease => lease < 0)
        || compare is not { Target: CompareTarget.Lease, Result: CompareResult.Greater or CompareResult.Less };

    /// <summary>As etcd 3.6, a watch from a negative revision is refused. etcd 3.4 creates it.</summary>
    public static WatchResponse? RefusalOf(WatchCreateRequest watch, long revision) => watch.StartRevision >= 0 ? null
        : new WatchResponse
        {
            Header = new() { Revision = revision }, WatchId = -1, Created = true, Canceled = true,
            CancelReason = "etcdserver: mvcc: required revision has been compacted",
        };

    /// <summary>
    /// As etcd 3.6, a watch from the compaction revision gets all events of that revision. etcd 3.4 omits deletions, so
    /// the expected events come from an earlier watch.
    /// </summary>
    public static bool IsAtCompaction(Event change, long compacted) => change.Kv.ModRevision == compacted;

    private static bool DeletesEarlierNestedPut(IEnumerable<RequestOp> branch)
    {
        var puts = new List<ByteString>();
        foreach (var nested in branch.Select(operation => operation.RequestTxn).OfType<TxnRequest>())
        {
            if (PartsOf(nested).OfType<DeleteRangeRequest>()
                .Any(delete => puts.Exists(key => KeyInterval.Contains(delete.Key, delete.RangeEnd, key))))
                return true;
            puts.AddRange(PartsOf(nested).OfType<PutRequest>().Select(put => put.Key));
        }
        return false;
    }

    /// <summary>The request itself and all operations in it, at any depth.</summary>
    private static IEnumerable<IMessage> PartsOf(IMessage request) => request is not TxnRequest transaction ? [request]
        : transaction.Success.Concat(transaction.Failure)
            .Select(op => op.RequestRange ?? op.RequestPut ?? op.RequestDeleteRange ?? (IMessage?)op.RequestTxn)
            .OfType<IMessage>().SelectMany(PartsOf).Prepend(request);
}
