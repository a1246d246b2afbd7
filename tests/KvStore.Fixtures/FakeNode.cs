using System.Collections.Concurrent;
using System.Globalization;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Protocol.V1;

namespace KvStore.Fixtures;

/// <summary>What happens to one batch or unary operation at a node.</summary>
public enum Fate
{
    Normal,
    /// <summary>The stream or call breaks after the operations took effect.</summary>
    BreakAfterApply,
    /// <summary>The stream or call breaks before the operations take effect.</summary>
    BreakBeforeApply,
    /// <summary>The node never responds.</summary>
    Silence,
    /// <summary>The operations are applied, but the response reports an unknown outcome.</summary>
    UnknownAfterApply,
    Exhausted,
    /// <summary>
    /// The node refuses the request without proposing it, because the cluster version in its map is too low.
    /// </summary>
    VersionTooLow,
    /// <summary>The node reports an internal error of each operation, none of which had an effect.</summary>
    InternalError,
    /// <summary>The stream or call ends with an internal error after the operations took effect.</summary>
    InternalErrorOfStream,
}

/// <summary>The services of one node over a shared <see cref="FakeState"/>.</summary>
internal sealed class FakeNode(ulong id, FakeCluster cluster) : Kv.KvBase
{
    /// <summary>
    /// The retry delay that the node requests when it refuses a call. It is much longer than the client's own initial
    /// backoff, so that a test can tell the two apart.
    /// </summary>
    public const uint RetryAfterMilliseconds = 200;

    private readonly ConcurrentQueue<Fate> _fates = new();

    public ulong Id => id;

    /// <summary>Whether the node has not yet reached the revision at which a scan began.</summary>
    public bool IsBehind { get; set; }

    /// <summary>Called after each batch was applied.</summary>
    public Action? OnBatch { get; set; }

    public int Batches;

    public int Operations;

    public ConcurrentBag<Batch> Seen { get; } = [];

    /// <summary>The trace parents that requests carried.</summary>
    public ConcurrentBag<string?> TraceParents { get; } = [];

    /// <summary>Released once for each request that gets no response.</summary>
    public SemaphoreSlim Silenced { get; } = new(0);

    /// <summary>Sets the outcomes of the next batches or unary operations. Later ones are handled normally.</summary>
    public void Next(params Fate[] fates)
    {
        foreach (var fate in fates) _fates.Enqueue(fate);
    }

    public void ClearFates() => _fates.Clear();

    public override async Task Session(IAsyncStreamReader<SessionRequest> requestStream,
        IServerStreamWriter<SessionResponse> responseStream, ServerCallContext context)
    {
        while (await requestStream.MoveNext(context.CancellationToken))
        {
            var response = new SessionResponse();
            foreach (var trace in requestStream.Current.Traces) TraceParents.Add(trace.Traceparent);
            foreach (var batch in requestStream.Current.Batches)
            {
                Interlocked.Increment(ref Batches);
                Seen.Add(batch);
                var fate = NextFate();
                if (fate == Fate.Silence)
                {
                    Silenced.Release();
                    continue;
                }
                if (fate == Fate.BreakBeforeApply)
                    throw new RpcException(new Status(StatusCode.Unavailable, "broken by the test"));
                foreach (var operation in batch.Operations)
                {
                    Interlocked.Increment(ref Operations);
                    response.Results.Add(
                        Serve(operation, batch.Route,
                            new WriteId
                            {
                                SessionGroup = batch.SessionGroup, SessionIndex = batch.SessionIndex,
                                Sequence = operation.Sequence, LowestAwaited = batch.LowestAwaited,
                            }, fate));
                }
                OnBatch?.Invoke();
                BreakAfterApply(fate);
            }
            if (response.Results.Count > 0) await responseStream.WriteAsync(response);
        }
    }

    public override async Task<GetResponse> Get(GetRequest request, ServerCallContext context) =>
        (await UnaryAsync(new Operation { Get = request }, request.Route, null, context)).Get;

    public override async Task<PutResponse> Put(PutRequest request, ServerCallContext context) =>
        (await UnaryAsync(new Operation { Put = request }, request.Route, request.WriteId, context)).Put;

    public override async Task<DeleteResponse> Delete(DeleteRequest request, ServerCallContext context) =>
        (await UnaryAsync(new Operation { Delete = request }, request.Route, request.WriteId, context)).Delete;

    public override async Task<CompareAndSwapResponse> CompareAndSwap(CompareAndSwapRequest request,
        ServerCallContext context) =>
        (await UnaryAsync(new Operation { CompareAndSwap = request }, request.Route, request.WriteId,
            context)).CompareAndSwap;

    public override async Task<IncrementResponse> Increment(IncrementRequest request, ServerCallContext context) =>
        (await UnaryAsync(new Operation { Increment = request }, request.Route, request.WriteId, context)).Increment;

    public override async Task<TransactionResponse> Transaction(TransactionRequest request,
        ServerCallContext context) =>
            (await UnaryAsync(new Operation { Transaction = request }, request.Route, request.WriteId,
                context)).Transaction;

    public override Task<OpenSessionResponse> OpenSession(OpenSessionRequest request, ServerCallContext context)
    {
        if (Check(request.Route, ReadOnlySpan<byte>.Empty, write: true, 0) is { } error) throw Failed(error.Error);
        return Task.FromResult(cluster.State.OpenSession(cluster.State.RangeOf(request.Route.RangeId)!.Group));
    }

    public override Task<ScanResponse> Scan(ScanRequest request, ServerCallContext context)
    {
        const int PageMax = 3;
        if (Check(request.Route, request.Start.Span,
            write: request.Consistency is Consistency.Linearizable or Consistency.Quorum, 0) is { } error)
            throw Failed(error.Error);
        if (!request.Resume.IsEmpty && IsBehind)
            throw Failed(new Error { Code = ErrorCode.FutureRevision, Message = "not reached" });
        var found = cluster.State.Scan(request.Start.ToStringUtf8(), request.End.ToStringUtf8());
        if (request.Descending) found.Reverse();
        var skip = request.Resume.IsEmpty ? 0 : int.Parse(request.Resume.ToStringUtf8(), CultureInfo.InvariantCulture);
        var size = request.Limit == 0 ? PageMax : (int)Math.Min(request.Limit, PageMax);
        var page = found.Skip(skip).Take(size).ToList();
        var response = new ScanResponse { Count = (ulong)page.Count };
        if (!request.CountOnly) response.Kvs.AddRange(page);
        if (request.KeysOnly) foreach (var kv in response.Kvs) kv.Value = ByteString.Empty;
        if (skip + size < found.Count)
            response.Next = FakeState.Bytes((skip + size).ToString(CultureInfo.InvariantCulture));
        return Task.FromResult(response);
    }

    /// <summary>The fake keeps no history, so a scan returns the newest keys at any revision.</summary>
    public override Task<SnapshotResponse> Snapshot(SnapshotRequest request, ServerCallContext context) =>
        Task.FromResult(new SnapshotResponse
        {
            Ranges = { cluster.State.Ranges.Select(each => new RangeRevision { Range = each.Clone(), Revision = 1 }) },
        });

    private Fate NextFate() => _fates.TryDequeue(out var fate) ? fate : Fate.Normal;

    private async Task<OperationResult> UnaryAsync(Operation operation, Route route, WriteId? write,
        ServerCallContext context)
    {
        Interlocked.Increment(ref Operations);
        TraceParents.Add(context.RequestHeaders.GetValue("traceparent"));
        var fate = NextFate();
        if (fate == Fate.Silence)
        {
            Silenced.Release();
            await Task.Delay(Timeout.Infinite, context.CancellationToken);
        }
        if (fate == Fate.BreakBeforeApply)
            throw new RpcException(new Status(StatusCode.Unavailable, "broken by the test"));
        var result = Serve(operation, route, write, fate);
        BreakAfterApply(fate);
        return result.ResultCase == OperationResult.ResultOneofCase.Error ? throw Failed(result.Error) : result;
    }

    private static Error InternalError() =>
        new() { Code = ErrorCode.Internal, Reason = ErrorReason.InternalError, Message = "a bug" };

    private static void BreakAfterApply(Fate fate)
    {
        if (fate == Fate.BreakAfterApply)
            throw new RpcException(new Status(StatusCode.Unavailable, "broken by the test"));
        if (fate == Fate.InternalErrorOfStream) throw Failed(InternalError());
    }

    private OperationResult Serve(Operation operation, Route route, WriteId? write, Fate fate)
    {
        if (fate == Fate.InternalError) return new OperationResult { Id = operation.Id, Error = InternalError() };
        if (fate == Fate.Exhausted)
        {
            var full = FakeState.Error(operation.Id, ErrorCode.ResourceExhausted, "the queue is full");
            full.Error.RetryAfterMs = RetryAfterMilliseconds;
            return full;
        }
        if (fate == Fate.VersionTooLow)
        {
            var refusal = FakeState.Error(operation.Id, ErrorCode.FailedPrecondition, "run kvctl cluster upgrade");
            refusal.Error.Reason = ErrorReason.ClusterVersionTooLow;
            refusal.Error.RequiredClusterVersion = 10;
            refusal.Error.RetryAfterMs = RetryAfterMilliseconds;
            return refusal;
        }
        var isWrite = operation.OperationCase != Operation.OperationOneofCase.Get;
        var leaderOnly = isWrite || operation.Get.Consistency is Consistency.Linearizable or Consistency.Quorum;
        if (Check(route, Key(operation).Span, leaderOnly, operation.Id) is { } error) return error;
        var result = cluster.State.Apply(operation, cluster.State.RangeOf(route.RangeId)!, isWrite ? write : null);
        if (fate != Fate.UnknownAfterApply) return result;
        var unknown = FakeState.Error(operation.Id, ErrorCode.Unavailable, "leadership was lost");
        unknown.Error.OutcomeUnknown = true;
        return unknown;
    }

    private OperationResult? Check(Route route, ReadOnlySpan<byte> key, bool write, ulong operationId)
    {
        var range = cluster.State.RangeOf(route.RangeId);
        if (range is null || range.Epoch != route.Epoch)
        {
            var stale = FakeState.Error(operationId, ErrorCode.EpochNotMatch, "the range has changed");
            stale.Error.Range = range ?? cluster.State.RangeOf(key);
            return stale;
        }
        var leader = cluster.State.LeaderOf(range.Group);
        if (!write || leader == id) return null;
        var denied = FakeState.Error(operationId, ErrorCode.NotLeader, $"node {id} does not lead group {range.Group}");
        denied.Error.LeaderNode = leader;
        return denied;
    }

    private static ByteString Key(Operation operation) => operation.OperationCase switch
    {
        Operation.OperationOneofCase.Get => operation.Get.Key,
        Operation.OperationOneofCase.Put => operation.Put.Key,
        Operation.OperationOneofCase.Delete => operation.Delete.Key,
        Operation.OperationOneofCase.CompareAndSwap => operation.CompareAndSwap.Key,
        Operation.OperationOneofCase.Transaction => operation.Transaction.Compares.Count > 0
            ? operation.Transaction.Compares[0].Key : operation.Transaction.Success[0].Get.Key,
        _ => operation.Increment.Key,
    };

    private static RpcException Failed(Error error) => new(
        new Status(error.Code switch { ErrorCode.NotLeader or ErrorCode.Unavailable => StatusCode.Unavailable,
            ErrorCode.ResourceExhausted => StatusCode.ResourceExhausted, _ => StatusCode.FailedPrecondition },
            error.Message),
        new Metadata { { "kvstore-error-bin", error.ToByteArray() } });
}
