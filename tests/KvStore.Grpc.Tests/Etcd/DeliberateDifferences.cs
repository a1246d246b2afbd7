using Google.Protobuf;
using KvStore.Etcd.V3;
using static KvStore.Etcd.V3.Compare.Types;
using SortOrder = KvStore.Etcd.V3.RangeRequest.Types.SortOrder;

namespace KvStore.Grpc.Tests.Etcd;

/// <summary>
/// Collects every case in which KvStore is not expected to answer like etcd 3.4. The cases in which KvStore also
/// differs from etcd 3.6 are listed in docs/reference/etcd-api.md. Where possible, the differential test still checks
/// such a case, by sending etcd an equivalent request or by expecting a fixed outcome.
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
            // Give etcd an explicit sort order. With a limit and no order, etcd sorts only the first keys of the
            // interval, whereas KvStore sorts all of them.
            if (part is RangeRequest { SortOrder: SortOrder.None, SortTarget: not 0 } range)
                range.SortOrder = SortOrder.Ascend;
            // In a transaction, etcd treats a negative revision as compacted, whereas KvStore reads the newest
            // revision.
            if (request is TxnRequest && part is RangeRequest { Revision: < 0 } newest) newest.Revision = 0;
            // Make etcd finish the compaction before it responds, so that later requests do not race with its
            // background compaction. The two servers do not differ here.
            if (part is CompactionRequest compaction) compaction.Physical = true;
        }
        return copy;
    }

    /// <summary>Whether etcd 3.4 would accept the request, but KvStore must refuse it as an invalid argument.</summary>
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
        // etcd accepts a put and a delete of the same key in two nested transactions only if the put comes first.
        // KvStore accepts both orders.
        || PartsOf(request).OfType<TxnRequest>()
            .Any(part => PutsAfterNestedDelete(part.Success) || PutsAfterNestedDelete(part.Failure))
        // etcd panics if a put keeps the value or the lease of a key that the transaction has deleted.
        || PartsOf(request).OfType<PutRequest>().Any(put => (put.IgnoreValue || put.IgnoreLease)
            && PartsOf(request).OfType<DeleteRangeRequest>().Any(delete => Deletes(delete, put)));

    /// <summary>
    /// Whether both servers must evaluate the comparison alike. Unlike etcd, KvStore orders a negative lease id above
    /// all positive ids, so lease ids can be compared only for equality while a negative id exists.
    /// </summary>
    public static bool IsComparable(Compare compare, List<long> leases) => !leases.Exists(lease => lease < 0)
        || compare is not { Target: CompareTarget.Lease, Result: CompareResult.Greater or CompareResult.Less };

    /// <summary>
    /// Returns the refusal that KvStore must send for a watch from a negative revision, or null for any other watch.
    /// etcd 3.6 also refuses such a watch, but etcd 3.4 creates it.
    /// </summary>
    public static WatchResponse? RefusalOf(WatchCreateRequest watch, long revision) => watch.StartRevision >= 0 ? null
        : new WatchResponse
        {
            Header = new() { Revision = revision }, WatchId = -1, Created = true, Canceled = true,
            CancelReason = "etcdserver: mvcc: required revision has been compacted",
        };

    /// <summary>
    /// Whether the event happened at the compaction revision. A watch that starts at that revision gets all of its
    /// events from KvStore and etcd 3.6, but no deletions from etcd 3.4. The test therefore takes the expected events
    /// of that revision from a watch that was opened earlier.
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
