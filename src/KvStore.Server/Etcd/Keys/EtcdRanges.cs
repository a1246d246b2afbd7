using Grpc.Core;
using KvStore.Etcd.Translation;
using KvStore.Etcd.V3;
using KvStore.Server.Grpc;
using Native = KvStore.Protocol.V1;

namespace KvStore.Server.Etcd.Keys;

/// <summary>Serves etcd's Range with a native get, or with the pages of a native scan at one revision.</summary>
internal sealed class EtcdRanges(LocalServices native, EtcdHeaders headers)
{
    /// <summary>A response is built in memory, and a keyspace can be much larger than the memory.</summary>
    private const long ResponseBytesMax = 1L << 30;
    private const int EntryOverheadBytes = 64;

    private readonly UnaryServerMethod<Native.GetRequest, Native.GetResponse> _get =
        native.Unary<Native.GetRequest, Native.GetResponse>("kvstore.v1.Kv", "Get");
    private readonly UnaryServerMethod<Native.ScanRequest, Native.ScanResponse> _scan =
        native.Unary<Native.ScanRequest, Native.ScanResponse>("kvstore.v1.Kv", "Scan");

    public Task<RangeResponse> ReadAsync(EtcdKeyspace keyspace, RangeRequest request, ServerCallContext context) =>
        RangeTranslation.IntervalOf(request).HasEnd
            ? ScanAsync(keyspace, request, context) : GetAsync(keyspace, request, context);

    private async Task<RangeResponse> GetAsync(EtcdKeyspace keyspace, RangeRequest request, ServerCallContext context)
    {
        var found = await _get(RangeTranslation.ToGet(request, keyspace.Name), context).ConfigureAwait(false);
        var response = RangeTranslation.ToResponse(request, found.Kv);
        response.Header = headers.Of(keyspace, (long)found.Header.Revision);
        return response;
    }

    private async Task<RangeResponse> ScanAsync(EtcdKeyspace keyspace, RangeRequest request, ServerCallContext context)
    {
        while (true)
        {
            try
            {
                return await JoinPagesAsync(keyspace, request, context).ConfigureAwait(false);
            }
            catch (RpcException e) when (request.Revision <= 0
                && EtcdErrors.NativeOf(e)?.Code == Native.ErrorCode.Compacted)
            {
                // The first page's revision was compacted before the last page, but the caller wants the newest one.
                context.CancellationToken.ThrowIfCancellationRequested();
            }
        }
    }

    private async Task<RangeResponse> JoinPagesAsync(EtcdKeyspace keyspace, RangeRequest request,
        ServerCallContext context)
    {
        var scan = RangeTranslation.ToScan(request, keyspace.Name);
        var page = await _scan(scan, context).ConfigureAwait(false);
        // Clients watch from the header's revision, so it must be the one that was read unless they chose that.
        var revision = request.Revision > 0 ? page.NewestRevision : page.Header.Revision;
        var response = new RangeResponse
        {
            Header = headers.Of(keyspace, (long)revision),
            Count = (long)(scan.CountOnly ? page.Count : page.TotalCount),
        };
        if (scan.CountOnly) return response;
        long bytes = 0;
        while (true)
        {
            foreach (var entry in page.Kvs)
            {
                response.Kvs.Add(RangeTranslation.ToEtcd(entry));
                bytes += EntryOverheadBytes + entry.Key.Length + entry.Value.Length;
            }
            if (bytes > ResponseBytesMax) throw TooLarge();
            if (page.Next.IsEmpty || (request.Limit > 0 && response.Kvs.Count >= request.Limit)) break;
            (scan.Resume, scan.TotalCount) = (page.Next, false);
            if (request.Limit > 0) scan.Limit -= (uint)page.Kvs.Count;
            page = await _scan(scan, context).ConfigureAwait(false);
        }
        response.More = !page.Next.IsEmpty;
        response.Count = Math.Max(response.Count, response.Kvs.Count);
        return response;
    }

    private static RpcException TooLarge() => new(new Status(StatusCode.ResourceExhausted,
        "etcdserver: the response would exceed 1 GiB; read the interval in pages with a limit"));
}
