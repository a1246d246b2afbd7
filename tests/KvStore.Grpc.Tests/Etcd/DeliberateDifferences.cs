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
    /// <summary>
    /// Returns the request to send to etcd in place of the original. KvStore's response to the original must equal
    /// etcd's response to the returned request.
    /// </summary>
    public static IMessage ForEtcd(IMessage request)
    {
        var copy = request.Descriptor.Parser.ParseFrom(request.ToByteString());
        foreach (var part in PartsOf(copy))
        {
            // With a limit and no order, etcd sorts only the first keys of the interval. KvStore sorts all of them.
            if (part is RangeRequest { SortOrder: SortOrder.None, SortTarget: not 0 } range)
                range.SortOrder = SortOrder.Ascend;
            // In a transaction, etcd treats a negative revision as compacted, whereas KvStore reads the newest
            // revision.
            if (request is TxnRequest && part is RangeRequest { Revision: < 0 } newest) newest.Revision = 0;
            // This is not a difference from etcd. It keeps later requests from racing with etcd's background
            // compaction.
            if (part is CompactionRequest compaction) compaction.Physical = true;
        }
        return copy;
    }

    /// <summary>Whether KvStore must refuse a request as an invalid argument that etcd 3.4 would accept.</summary>
    public static bool IsRefusedOnlyByKvStore(IMessage request) =>
        // KvStore behaves like etcd 3.6 here. An unknown sort target can crash etcd 3.4.
        PartsOf(request).Any(part => part is RangeRequest range
            && !(Enum.IsDefined(range.SortOrder) && Enum.IsDefined(range.SortTarget)));

    /// <summary>
    /// Whether the request is sent to neither server, because etcd would refuse it or crash while KvStore executes it.
    /// </summary>
    public static bool IsLeftOut(IMessage request, StoreFacts facts) =>
        // Before the first compaction, etcd accepts revision 0 only once, and KvStore any number of times.
        (request is CompactionRequest { Revision: 0 } && facts.Compacted == 0)
        // etcd accepts a nested put that a later nested transaction deletes. KvStore also accepts the opposite order.
        || PartsOf(request).OfType<TxnRequest>()
            .Any(part => PutsAfterNestedDelete(part.Success) || PutsAfterNestedDelete(part.Failure))
        // etcd panics if a put keeps the value or the lease of a key that the transaction has deleted.
        || PartsOf(request).OfType<PutRequest>().Any(put => (put.IgnoreValue || put.IgnoreLease)
            && PartsOf(request).OfType<DeleteRangeRequest>().Any(delete => Deletes(delete, put)));

    /// <summary>
    /// KvStore orders a key's negative lease id above all positive ones. Comparisons for equality match etcd's.
    /// </summary>
    public static bool IsComparable(Compare compare, List<long> leases) => !leases.Exists(lease => lease < 0)
        || compare is not { Target: CompareTarget.Lease, Result: CompareResult.Greater or CompareResult.Less };

    /// <summary>Like etcd 3.6, KvStore refuses a watch from a negative revision. etcd 3.4 creates it.</summary>
    public static WatchResponse? RefusalOf(WatchCreateRequest watch, long revision) => watch.StartRevision >= 0 ? null
        : new WatchResponse
        {
            Header = new() { Revision = revision }, WatchId = -1, Created = true, Canceled = true,
            CancelReason = "etcdserver: mvcc: required revision has been compacted",
        };

    /// <summary>
    /// Like etcd 3.6, KvStore gives a watch from the compaction revision all events of that revision. etcd 3.4 omits
    /// deletions, so the expected events come from an earlier watch.
    /// </summary>
    public static bool IsAtCompaction(Event change, long compacted) => change.Kv.ModRevision == compacted;

    private static bool PutsAfterNestedDelete(IEnumerable<RequestOp> branch)
    {
        var deletes = new List<DeleteRangeRequest>();
        foreach (var nested in branch.Select(operation => operation.RequestTxn).OfType<TxnRequest>())
        {
            if (PartsOf(nested).OfType<PutRequest>().Any(put => deletes.Exists(delete => Deletes(delete, put))))
                return true;
            deletes.AddRange(PartsOf(nested).OfType<DeleteRangeRequest>()
                .Where(delete => delete.RangeEnd != RequestGenerator.Unbounded));
        }
        return false;
    }

    private static bool Deletes(DeleteRangeRequest delete, PutRequest put) =>
        KeyInterval.Contains(delete.Key, delete.RangeEnd, put.Key);

    /// <summary>The request itself and all operations in it, at any depth.</summary>
    private static IEnumerable<IMessage> PartsOf(IMessage request) => request is not TxnRequest transaction ? [request]
        : transaction.Success.Concat(transaction.Failure)
            .Select(op => op.RequestRange ?? op.RequestPut ?? op.RequestDeleteRange ?? (IMessage?)op.RequestTxn)
            .OfType<IMessage>().SelectMany(PartsOf).Prepend(request);
}
