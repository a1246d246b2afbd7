using Google.Protobuf;
using KvStore.Etcd.V3;
using Native = KvStore.Protocol.V1;

namespace KvStore.Etcd.Translation;

/// <summary>
/// Translates etcd's Range requests to native reads. etcd's numbers are signed, and a limit, revision or lower bound
/// below 1 counts as not set. Keys and values are shared between the messages, never copied.
/// </summary>
internal static class RangeTranslation
{
    public static EtcdInterval IntervalOf(RangeRequest request) => new(request.Key, request.RangeEnd);

    /// <summary>
    /// Returns the native get for a single-key request. For an empty interval, the get serves only to validate the
    /// revision.
    /// </summary>
    public static Native.GetRequest ToGet(RangeRequest request, string keyspace) => new()
    {
        Keyspace = keyspace, Key = request.Key, Revision = Positive(request.Revision),
        Consistency = ConsistencyOf(request),
    };

    /// <summary>Returns the first request for an interval that is not empty. The caller limits each page.</summary>
    public static Native.ScanRequest ToScan(RangeRequest request, string keyspace)
    {
        var scan = new Native.ScanRequest
        {
            Keyspace = keyspace, Start = request.Key, End = IntervalOf(request).End,
            Revision = Positive(request.Revision), Consistency = ConsistencyOf(request),
            CountOnly = ReturnsNoKeys(request),
        };
        if (scan.CountOnly) return scan;
        scan.KeysOnly = request.KeysOnly;
        // The count also predicts the size of a long list. It costs nothing if the first page has all keys.
        scan.TotalCount = true;
        (scan.SortBy, scan.Descending) = OrderOf(request);
        (scan.MinModRevision, scan.MaxModRevision) = (Positive(request.MinModRevision), (ulong)request.MaxModRevision);
        (scan.MinCreateRevision, scan.MaxCreateRevision) =
            (Positive(request.MinCreateRevision), (ulong)request.MaxCreateRevision);
        return scan;
    }

    public static Native.TransactionGet ToTransactionGet(RangeRequest request)
    {
        var interval = IntervalOf(request);
        var get = new Native.TransactionGet
        {
            Key = request.Key, Revision = Positive(request.Revision),
            CountOnly = ReturnsNoKeys(request) || interval.IsEmpty,
        };
        if (interval.HasEnd) get.End = interval.End;
        if (get.CountOnly) return get;
        get.KeysOnly = request.KeysOnly;
        if (interval.IsSingleKey) return get;
        (get.Limit, get.TotalCount) = (LimitOf(request), request.Limit > 0 || HasFilter(request));
        (get.SortBy, get.Descending) = OrderOf(request);
        (get.MinModRevision, get.MaxModRevision) = (Positive(request.MinModRevision), (ulong)request.MaxModRevision);
        (get.MinCreateRevision, get.MaxCreateRevision) =
            (Positive(request.MinCreateRevision), (ulong)request.MaxCreateRevision);
        return get;
    }

    /// <summary>Returns the response, without a header, to a request for one key or for an empty interval.</summary>
    public static RangeResponse ToResponse(RangeRequest request, Native.KeyValue? found)
    {
        var response = new RangeResponse();
        if (found is null || !IntervalOf(request).IsSingleKey) return response;
        response.Count = 1;
        var entry = ToEtcd(found);
        if (request.KeysOnly) entry.Value = ByteString.Empty;
        if (!request.CountOnly && IsWithin(entry.ModRevision, request.MinModRevision, request.MaxModRevision)
            && IsWithin(entry.CreateRevision, request.MinCreateRevision, request.MaxCreateRevision))
            response.Kvs.Add(entry);
        return response;
    }

    /// <summary>Returns the response, without a header, to a request within a transaction.</summary>
    public static RangeResponse ToResponse(RangeRequest request, Native.TransactionGetResult result)
    {
        var interval = IntervalOf(request);
        if (interval.IsEmpty) return new RangeResponse();
        if (interval.IsSingleKey && result.Kvs.Count == 1) return ToResponse(request, result.Kvs[0]);
        var response = new RangeResponse
        {
            Count = (long)Math.Max(result.Count, result.TotalCount), More = result.More,
        };
        for (var i = 0; i < result.Kvs.Count; i++) response.Kvs.Add(ToEtcd(result.Kvs[i]));
        return response;
    }

    public static KeyValue ToEtcd(Native.KeyValue entry) => new()
    {
        Key = entry.Key, Value = entry.Value, CreateRevision = (long)entry.CreateRevision,
        ModRevision = (long)entry.ModRevision, Version = (long)entry.Version, Lease = (long)entry.Lease,
    };

    private static Native.Consistency ConsistencyOf(RangeRequest request) =>
        request.Serializable ? Native.Consistency.Stale : Native.Consistency.Follower;

    /// <summary>
    /// Whether the response has no keys, because the request only counts them or has a negative maximum revision, which
    /// excludes every key.
    /// </summary>
    private static bool ReturnsNoKeys(RangeRequest request) =>
        request.CountOnly || request.MaxModRevision < 0 || request.MaxCreateRevision < 0;

    private static bool HasFilter(RangeRequest request) =>
        (request.MinModRevision | request.MaxModRevision | request.MinCreateRevision | request.MaxCreateRevision) != 0;

    private static (Native.SortTarget Target, bool IsDescending) OrderOf(RangeRequest request) =>
        ((Native.SortTarget)request.SortTarget, request.SortOrder == RangeRequest.Types.SortOrder.Descend);

    private static bool IsWithin(long revision, long min, long max) => revision >= min && (max == 0 || revision <= max);

    private static uint LimitOf(RangeRequest request) => (uint)Math.Clamp(request.Limit, 0, uint.MaxValue);

    private static ulong Positive(long number) => (ulong)Math.Max(number, 0);
}
