using Grpc.Core;
using KvStore.Etcd;
using KvStore.Etcd.Translation;
using KvStore.Etcd.V3;
using Native = KvStore.Protocol.V1;

namespace KvStore.Server.Etcd.Keys;

/// <summary>Runs a Txn that only reads as a series of reads at one revision, without a log entry.</summary>
/// <param name="revision">A revision that this node has applied.</param>
internal sealed class ReadOnlyTxn(EtcdRanges ranges, EtcdKeyspace keyspace, long revision, ServerCallContext context)
{
    private long _bytes;

    public static bool OnlyReads(TxnRequest request) => ReadsOf(request).All(read => read is not null);

    /// <summary>As in etcd, a transaction needs the leader unless each of its reads is serializable.</summary>
    public static Native.Consistency ConsistencyOf(TxnRequest request) =>
        ReadsOf(request).ToList() is { Count: > 0 } reads && reads.TrueForAll(read => read!.Serializable)
            ? Native.Consistency.Stale : Native.Consistency.Follower;

    /// <summary>Returns null if the revision cannot be read any more. The caller then chooses a new one.</summary>
    public async Task<TxnResponse?> TryRunAsync(TxnRequest request)
    {
        var response = new TxnResponse { Header = new ResponseHeader(), Succeeded = true };
        foreach (var compare in request.Compare)
        {
            var needsValues = compare.Target == Compare.Types.CompareTarget.Value;
            if (await TryReadAsync(new() { Key = compare.Key, RangeEnd = compare.RangeEnd, KeysOnly = !needsValues })
                .ConfigureAwait(false) is not { } compared)
                return null;
            response.Succeeded &= CompareTranslation.Holds(compare, compared.Kvs);
        }
        foreach (var operation in response.Succeeded ? request.Success : request.Failure)
        {
            var result = operation.RequestTxn is { } nested
                ? new ResponseOp { ResponseTxn = await TryRunAsync(nested).ConfigureAwait(false) }
                : new ResponseOp { ResponseRange = await TryReadAsync(operation.RequestRange).ConfigureAwait(false) };
            if (result.ResponseCase == ResponseOp.ResponseOneofCase.None) return null;
            EtcdRanges.CheckSize(_bytes += result.ResponseRange?.CalculateSize() ?? 0);
            response.Responses.Add(result);
        }
        return response;
    }

    /// <summary>Lists the reads of both branches at any depth, with null in place of each write.</summary>
    private static IEnumerable<RangeRequest?> ReadsOf(TxnRequest request) => request.Success.Concat(request.Failure)
        .SelectMany(operation => operation.RequestTxn is { } nested ? ReadsOf(nested) : [operation.RequestRange]);

    private async Task<RangeResponse?> TryReadAsync(RangeRequest request)
    {
        if (request.Revision > revision) throw EtcdError.FutureRevision.ToException();
        var pinned = request.Clone();
        (pinned.Revision, pinned.Serializable) = (request.Revision > 0 ? request.Revision : revision, true);
        try
        {
            var response = await ranges.ReadAsync(keyspace, pinned, context).ConfigureAwait(false);
            response.Header = new ResponseHeader { Revision = revision };
            return response;
        }
        catch (RpcException e) when (request.Revision <= 0 && EtcdRanges.IsCompacted(e))
        {
            return null;
        }
    }
}
