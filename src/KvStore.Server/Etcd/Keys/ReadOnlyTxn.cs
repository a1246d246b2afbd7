using KvStore.Etcd;
using KvStore.Etcd.Translation;
using KvStore.Etcd.V3;
using KvStore.Node;
using KvStore.Server.Memory;
using KvStore.Server.Requests;

namespace KvStore.Server.Etcd.Keys;

/// <summary>Runs a Txn that only reads as a series of reads at one revision, without a log entry.</summary>
/// <param name="revision">A committed revision.</param>
internal sealed class ReadOnlyTxn(EtcdRanges ranges, ResponseSizeTracker size, EtcdKeyspace keyspace, long revision,
    RequestContext context)
{
    public static bool OnlyReads(TxnRequest request) =>
        !TxnTranslation.Contains(request, static operation => operation.RequestRange is null);

    /// <summary>As in etcd, a transaction needs the leader unless each operation is a serializable read.</summary>
    public static bool IsSerializable(TxnRequest request) =>
        request.Success.Count + request.Failure.Count > 0
        && request.Success.Concat(request.Failure).All(operation => operation.RequestRange is { Serializable: true });

    /// <summary>Returns null if the revision cannot be read any more. The caller then chooses a new one.</summary>
    public async Task<TxnResponse?> TryRunAsync(TxnRequest request)
    {
        var response = new TxnResponse { Header = new ResponseHeader(), Succeeded = true };
        foreach (var compare in request.Compare)
        {
            var (needsValues, before) = (compare.Target == Compare.Types.CompareTarget.Value, size.Bytes);
            if (await TryReadAsync(new() { Key = compare.Key, RangeEnd = compare.RangeEnd, KeysOnly = !needsValues })
                .ConfigureAwait(false) is not { } compared)
                return null;
            response.Succeeded &= CompareTranslation.Holds(compare, compared.Kvs);
            size.Bytes = before;
        }
        foreach (var operation in response.Succeeded ? request.Success : request.Failure)
        {
            var result = operation.RequestTxn is { } nested
                ? new ResponseOp { ResponseTxn = await TryRunAsync(nested).ConfigureAwait(false) }
                : new ResponseOp { ResponseRange = await TryReadAsync(operation.RequestRange).ConfigureAwait(false) };
            if (result.ResponseCase == ResponseOp.ResponseOneofCase.None) return null;
            response.Responses.Add(result);
        }
        return response;
    }

    private async Task<RangeResponse?> TryReadAsync(RangeRequest request)
    {
        // A local read may complete without checking for cancellation, and a transaction may have many reads.
        context.CancellationToken.ThrowIfCancellationRequested();
        if (request.Revision > revision) throw EtcdError.FutureRevision.ToException();
        var pinned = request.Clone();
        (pinned.Revision, pinned.Serializable) = (request.Revision > 0 ? request.Revision : revision, true);
        try
        {
            var response = await ReadAsync(pinned).ConfigureAwait(false);
            response.Header = new ResponseHeader { Revision = revision };
            return response;
        }
        catch (Exception e) when (request.Revision <= 0 && EtcdRanges.IsCompacted(e))
        {
            return null;
        }
    }

    private async Task<RangeResponse> ReadAsync(RangeRequest pinned)
    {
        try
        {
            return await ranges.ReadAsync(keyspace, pinned, size, context).ConfigureAwait(false);
        }
        catch (Exception e) when (Errors.Of(e)?.Code == NodeErrorCode.FutureRevision)
        {
            // The revision came from another node, and this replica has not applied it yet. Repeat the read as a
            // linearizable one.
            pinned.Serializable = false;
            return await ranges.ReadAsync(keyspace, pinned, size, context).ConfigureAwait(false);
        }
    }
}
