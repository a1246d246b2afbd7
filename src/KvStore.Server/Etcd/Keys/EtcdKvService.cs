using Google.Protobuf;
using Grpc.Core;
using KvStore.Etcd;
using KvStore.Etcd.Translation;
using KvStore.Etcd.V3;
using KvStore.Server.Memory;
using KvStore.Server.Pipeline;
using KvStore.Server.Requests;
using KvStore.StateMachine.Commands;
using Native = KvStore.Protocol.V1;

namespace KvStore.Server.Etcd.Keys;

/// <summary>Implements etcdserverpb.KV. Each write is one call of a native handler, and so one log entry.</summary>
/// <param name="requestBytesMax">The size limit of a request that may write.</param>
internal sealed class EtcdKvService(NestedCalls native, EtcdKeyspaces keyspaces, EtcdHeaders headers,
    AcknowledgedRevisions acknowledged, LeasedPutAuthorizer leasedPuts, int requestBytesMax)
{
    /// <summary>
    /// The memory that a write reserves in advance if it returns the keys of an interval. The maximum is reserved,
    /// because a write, unlike a read, cannot be repeated once the size of its result is known.
    /// </summary>
    private const long IntervalResultBytes = RangeCommandsApplier.AnswerBytesMax;

    private readonly EtcdRanges _ranges = new(native, headers);
    private readonly UnaryHandler<Native.PutRequest, Native.PutResponse> _put =
        native.Unary<Native.PutRequest, Native.PutResponse>();
    private readonly UnaryHandler<Native.DeleteRequest, Native.DeleteResponse> _delete =
        native.Unary<Native.DeleteRequest, Native.DeleteResponse>();
    private readonly UnaryHandler<Native.TransactionRequest, Native.TransactionResponse> _transaction =
        native.Unary<Native.TransactionRequest, Native.TransactionResponse>();
    private readonly UnaryHandler<Native.CompactRequest, Native.CompactResponse> _compact =
        native.Unary<Native.CompactRequest, Native.CompactResponse>();
    private readonly UnaryHandler<Native.DescribeHistoryRequest, Native.DescribeHistoryResponse> _history =
        native.Unary<Native.DescribeHistoryRequest, Native.DescribeHistoryResponse>();

    public Task<RangeResponse> Range(RangeRequest request, RequestContext context)
    {
        RequestChecks.Check(request);
        var keyspace = keyspaces.Of(context);
        request.Serializable = request.Serializable && acknowledged.AreApplied(keyspace, context);
        return RangeTranslation.IntervalOf(request).HasEnd
            ? _ranges.ListAsync(keyspace, request, context) : _ranges.GetAsync(keyspace, request, context);
    }

    public async Task RangeStream(RangeRequest request,
        IServerStreamWriter<RangeStreamResponse> responseStream, RequestContext context)
    {
        RequestChecks.Check(request);
        var keyspace = keyspaces.Of(context);
        request.Serializable = request.Serializable && acknowledged.AreApplied(keyspace, context);
        await foreach (var part in _ranges.StreamAsync(keyspace, request, context).ConfigureAwait(false))
            await responseStream.WriteAsync(new() { RangeResponse = part }, context.CancellationToken)
                .ConfigureAwait(false);
    }

    public async Task<PutResponse> Put(PutRequest request, RequestContext context)
    {
        RequestChecks.Check(request);
        CheckSize(request);
        var keyspace = keyspaces.Of(context);
        keyspace.RequireNoAlarm();
        if (request.PrevKv || request.IgnoreValue || request.IgnoreLease)
        {
            var transaction = await RunAsync(keyspace, Only(new RequestOp { RequestPut = request }), context)
                .ConfigureAwait(false);
            var response = transaction.Responses[0].ResponsePut;
            response.Header = transaction.Header;
            return response;
        }
        await leasedPuts.CheckAsync(keyspace, request.Lease, context).ConfigureAwait(false);
        var put = new Native.PutRequest
        {
            Keyspace = keyspace.Name, Key = request.Key, Value = request.Value, Lease = (ulong)request.Lease,
        };
        var result = await _put(put, context).ConfigureAwait(false);
        return new PutResponse { Header = headers.Of(keyspace, (long)result.Revision) };
    }

    public async Task<DeleteRangeResponse> DeleteRange(DeleteRangeRequest request, RequestContext context)
    {
        RequestChecks.Check(request);
        CheckSize(request);
        var keyspace = keyspaces.Of(context);
        if (request.PrevKv || !request.RangeEnd.IsEmpty)
        {
            var transaction = await RunAsync(keyspace, Only(new RequestOp { RequestDeleteRange = request }), context)
                .ConfigureAwait(false);
            var response = transaction.Responses[0].ResponseDeleteRange;
            response.Header = transaction.Header;
            return response;
        }
        var result = await _delete(new Native.DeleteRequest { Keyspace = keyspace.Name, Key = request.Key }, context)
            .ConfigureAwait(false);
        return new DeleteRangeResponse
        {
            Header = headers.Of(keyspace, (long)result.Revision), Deleted = result.Existed ? 1 : 0,
        };
    }

    public Task<TxnResponse> Txn(TxnRequest request, RequestContext context)
    {
        RequestChecks.Check(request);
        if (ReadOnlyTxn.OnlyReads(request)) return ReadAsync(keyspaces.Of(context), request, context);
        CheckSize(request);
        return RunAsync(keyspaces.Of(context), request, context);
    }

    public async Task<CompactionResponse> Compact(CompactionRequest request, RequestContext context)
    {
        var keyspace = keyspaces.Of(context);
        if (request.Revision < 1)
        {
            // The first revision is 1, so nothing is discarded. etcd accepts revision 0 before its first compaction.
            var history = await _history(
                new() { Keyspace = keyspace.Name, Consistency = Native.Consistency.Follower }, context)
                .ConfigureAwait(false);
            return request.Revision < 0 || history.CompactRevision > 0 ? throw EtcdError.Compacted.ToException()
                : new CompactionResponse { Header = headers.Of(keyspace, (long)history.Header.Revision) };
        }
        var compact = new Native.CompactRequest { Keyspace = keyspace.Name, Revision = (ulong)request.Revision };
        var result = await _compact(compact, context).ConfigureAwait(false);
        return new CompactionResponse { Header = headers.Of(keyspace, (long)result.Header.Revision) };
    }

    private async Task<TxnResponse> RunAsync(EtcdKeyspace keyspace, TxnRequest request, RequestContext context)
    {
        if (keyspace.RaisedAlarms.Count > 0
            && TxnTranslation.Contains(request, static operation => operation.RequestPut is not null))
            throw EtcdError.NoSpace.ToException();
        await leasedPuts.CheckAsync(keyspace, request, context).ConfigureAwait(false);
        var transaction = TxnTranslation.ToNative(request);
        transaction.Keyspace = keyspace.Name;
        if (TxnTranslation.Contains(request, ReturnsInterval))
            await context.Memory.Response.HoldAsync(IntervalResultBytes, context.CancellationToken)
                .ConfigureAwait(false);
        var result = await _transaction(transaction, context).ConfigureAwait(false);
        var response = TxnTranslation.ToResponse(request, result);
        response.Header = headers.Of(keyspace, (long)result.Revision);
        return response;
    }

    private Task<TxnResponse> ReadAsync(EtcdKeyspace keyspace, TxnRequest request, RequestContext context) =>
        ResponseSizeTracker.BuildAsync(context, size => ReadAsync(keyspace, request, size, context));

    private async Task<TxnResponse> ReadAsync(EtcdKeyspace keyspace, TxnRequest request, ResponseSizeTracker size,
        RequestContext context)
    {
        var newest = new Native.DescribeHistoryRequest
        {
            Keyspace = keyspace.Name,
            Consistency = ReadOnlyTxn.IsSerializable(request) && acknowledged.AreApplied(keyspace, context)
                ? Native.Consistency.Stale : Native.Consistency.Follower,
        };
        while (true)
        {
            context.CancellationToken.ThrowIfCancellationRequested();
            var revision = (long)(await _history(newest, context).ConfigureAwait(false)).Header.Revision;
            size.Bytes = 0;
            var transaction = new ReadOnlyTxn(_ranges, size, keyspace, revision, context);
            if (await transaction.TryRunAsync(request).ConfigureAwait(false) is not { } response) continue;
            response.Header = headers.Of(keyspace, revision);
            return response;
        }
    }

    private void CheckSize(IMessage request)
    {
        if (request.CalculateSize() > requestBytesMax) throw EtcdError.RequestTooLarge.ToException();
    }

    private static bool ReturnsInterval(RequestOp operation) => operation
        is { RequestRange: { RangeEnd.IsEmpty: false, CountOnly: false, Limit: not 1 } }
        or { RequestDeleteRange: { PrevKv: true, RangeEnd.IsEmpty: false } };

    private static TxnRequest Only(RequestOp operation) => new() { Success = { operation } };
}
