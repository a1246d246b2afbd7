using Google.Protobuf;
using Grpc.Core;
using KvStore.Node;
using KvStore.Node.Time;
using KvStore.Protocol.V1;
using KvStore.Protocol.Wire;
using KvStore.Server.Access;
using KvStore.Server.Forwarding;
using KvStore.Server.Memory;
using KvStore.Server.Requests;
using KvStore.Server.Telemetry;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Sessions;
using KvStore.Storage.Engine;
using RangeDescriptor = KvStore.StateMachine.Placement.RangeDescriptor;

namespace KvStore.Server.Keys;

/// <summary>
/// Implements the unary calls of kvstore.v1.Kv on every node. A call that this node cannot serve is forwarded.
/// </summary>
internal sealed class KvService(KvNode node, RangeResolver ranges, Router router, RequestLimits limits,
    CallRecorder calls, AccessGate gate, ITimeSource time)
{
    private readonly ScanService _scans = new(node, ranges);
    private readonly SnapshotService _snapshots =
        new(node.Snapshots, ranges, time, SnapshotService.ClientHoldsMax);
    private readonly HistoryService _history = new(node, ranges, time);
    private readonly HotKeyTurnService _turns = new(node.Turns, ranges, router, limits, calls, time);
    private readonly SessionLimitRefresh _sessionLimits = new(node.Writes, time);
    private readonly WriteCompletions _completions = new(calls);
    private readonly WriteProposals _proposals =
        new(node.Writes.Propose, router.Timers) { RoundTrips = node.RoundTrips };

    public Task<GetResponse> Get(GetRequest request, RequestContext context)
    {
        limits.CheckKey(request.Key, request.Keyspace, request.Route);
        return Serve(context, request, request.Consistency, request.Route,
            () => ranges.Resolve(request.Keyspace, request.Key.Span, request.Route),
            range => ReadAsync(range, request, context));
    }

    public Task<PutResponse> Put(PutRequest request, RequestContext context)
    {
        limits.CheckKey(request.Key, request.Keyspace, request.Route);
        limits.CheckValue(request.Value, "value", request.Keyspace, request.Route);
        return Write(context, request,
            new CommonWriteFields(request.Keyspace, request.Key, request.Route, request.WriteId, request.Fence),
            new Operation
            {
                Put = new PutRequest
                {
                    Key = request.Key, Value = request.Value, Lease = request.Lease, Version = request.Version,
                    TtlMs = request.TtlMs, KeepTtl = request.KeepTtl,
                },
            },
            CommandResponses.Put);
    }

    public Task<DeleteResponse> Delete(DeleteRequest request, RequestContext context)
    {
        limits.CheckKey(request.Key, request.Keyspace, request.Route);
        return Write(context, request,
            new CommonWriteFields(request.Keyspace, request.Key, request.Route, request.WriteId, request.Fence),
            new Operation { Delete = new DeleteRequest { Key = request.Key } },
            CommandResponses.Delete);
    }

    public Task<CompareAndSwapResponse> CompareAndSwap(CompareAndSwapRequest request, RequestContext context)
    {
        limits.CheckKey(request.Key, request.Keyspace, request.Route);
        limits.CheckValue(request.Expected, "expected", request.Keyspace, request.Route);
        limits.CheckValue(request.NewValue, "new_value", request.Keyspace, request.Route);
        var command = request.Clone();
        (command.Keyspace, command.Route, command.WriteId, command.Fence) = ("", null, null, null);
        return Write(context, request,
            new CommonWriteFields(request.Keyspace, request.Key, request.Route, request.WriteId, request.Fence),
            new Operation { CompareAndSwap = command },
            CommandResponses.CompareAndSwap);
    }

    public Task<IncrementResponse> Increment(IncrementRequest request, RequestContext context)
    {
        limits.CheckKey(request.Key, request.Keyspace, request.Route);
        if (request.ClearTtl && (request.KeepTtl || request.TtlMs != 0))
            throw Invalid("clear_ttl: cannot be combined with ttl_ms or keep_ttl");
        // An SDK, which always sends a route, has applied its own default. The request itself is changed, because it
        // may be forwarded to a node of an earlier release.
        request.KeepTtl |= request is { Route: null, TtlMs: 0, ClearTtl: false };
        return Write(context, request,
            new CommonWriteFields(request.Keyspace, request.Key, request.Route, request.WriteId, request.Fence),
            new Operation
            {
                Increment = new IncrementRequest
                {
                    Key = request.Key, Delta = request.Delta, TtlMs = request.TtlMs, KeepTtl = request.KeepTtl,
                },
            },
            CommandResponses.Increment);
    }

    public Task<LoadResponse> Load(LoadRequest request, RequestContext context) => Write(context, request,
        new CommonWriteFields(request.Keyspace, request.Puts.FirstOrDefault()?.Key ?? ByteString.Empty, request.Route,
            request.WriteId, request.Fence),
        new Operation { Load = new LoadRequest { Puts = { request.Puts } } },
        CommandResponses.Load);

    public Task<TransactionResponse> Transaction(TransactionRequest request, RequestContext context)
    {
        // An SDK, which always sends a route, decides by itself whether its caller has asked for all keys.
        if (request.Route is null && DeletesWithoutBounds(request))
            throw Invalid("delete: both bounds are empty, as if a variable were not set. To delete all keys, start at "
                + "a zero byte (see the upgrade steps of 0.10.0)");
        var command = request.Clone();
        (command.Keyspace, command.Route, command.WriteId, command.Fence) = ("", null, null, null);
        return Write(context, request,
            new CommonWriteFields(request.Keyspace, TransactionKey.Of(request), request.Route, request.WriteId,
            request.Fence),
            new Operation { Transaction = command },
            CommandResponses.Transaction);
    }

    public Task<WriteInOrderResponse> WriteInOrder(WriteInOrderRequest request, RequestContext context)
    {
        var batch = request.Batch ?? new();
        limits.CheckKey(request.Key, request.Keyspace, batch.Route);
        if (batch.Operations.DistinctBy(each => each.OperationCase).Count() != 1)
            throw Invalid("batch.operations: expected one or more writes of the same kind");

        return Serve(context, request, Consistency.Linearizable, batch.Route, FindRange, range =>
        {
            var now = time.Now;
            var writes = new OrderedWrites(_completions, range, batch)
            {
                Kind = (OperationKind)batch.Operations[0].OperationCase, Begin = now, Origin = CallOrigins.Of(context),
                Commands = CommandsOf(range, batch), Deadline = now + CallTimeLimit.Left(context),
            };
            context.ExplainDeadline(Errors.MayBeProposed);
            _proposals.Add(writes);
            return writes.Response;
        });

        RangeDescriptor FindRange()
        {
            ranges.Map.Require(ClusterFeature.OrderedWrites);
            return ranges.Resolve(request.Keyspace, request.Key.Span, batch.Route);
        }
    }

    public Task<ReserveKeysResponse> ReserveKeys(ReserveKeysRequest request, RequestContext context) =>
        KeyReservations.ReserveAsync(node.KeyLocks, ranges, calls, time, request, context);

    public Task TakeTurn(TakeTurnRequest request, IServerStreamWriter<TakeTurnResponse> responseStream,
        RequestContext context) => _turns.TakeAsync(request, responseStream, context);

    public Task<ScanResponse> Scan(ScanRequest request, RequestContext context) =>
        Serve(context, request, request.Consistency, ScanService.RouteOf(request), () => _scans.RangeOf(request),
            range => ScanAsync(range, request, context));

    public Task<CompactResponse> Compact(CompactRequest request, RequestContext context) =>
        _history.CompactAsync(request, context);

    public Task<DescribeHistoryResponse> DescribeHistory(DescribeHistoryRequest request, RequestContext context) =>
        Serve(context, request, request.Consistency, route: null,
            () => ranges.Resolve(request.Keyspace, request.Key.Span, null),
            range => _history.DescribeAsync(range, request, context.CancellationToken));

    public async Task<SnapshotResponse> Snapshot(SnapshotRequest request, RequestContext context)
    {
        await node.Standby.RequireCurrentAsync(CallTimeLimit.Deadline(context, time)).ConfigureAwait(false);
        return await _snapshots.TakeAsync(request, context).ConfigureAwait(false);
    }

    public Task<HoldSnapshotResponse> HoldSnapshot(HoldSnapshotRequest request, RequestContext context) =>
        _snapshots.HoldAsync(request, context);

    public Task<OpenSessionResponse> OpenSession(OpenSessionRequest request, RequestContext context) =>
        request.WriteId is not null ? RegisterAsync(request, context) : OpenAsync(request, context);

    /// <summary>Registers an idempotency key with a transaction that changes nothing.</summary>
    private Task<OpenSessionResponse> RegisterAsync(OpenSessionRequest request, RequestContext context) =>
        Write(context, request, new CommonWriteFields(request.Keyspace, request.Key, null, request.WriteId, null),
            new Operation { Transaction = new() { Compares = { new Compare { Key = request.Key, Exists = true } } } },
            static (in CommandResult _, ResponseHeader? _) => new OpenSessionResponse());

    private Task<OpenSessionResponse> OpenAsync(OpenSessionRequest request, RequestContext context) =>
        Serve(context, request, Consistency.Linearizable, request.Route,
            () => request.Route is { } route
                ? ranges.Find(route.RangeId, route.Epoch) : ranges.Resolve(request.Keyspace, request.Key.Span, null),
            range => OpenSessionAsync(range, context.Caller, CallTimeLimit.Deadline(context, time)));

    internal Task<OpenSessionResponse> OpenSessionAsync(RangeDescriptor range, Caller caller,
        Raft.MonotonicTime deadline)
    {
        var user = gate.UserIdOf(caller);
        var completion =
            new TaskCompletionSource<OpenSessionResponse>(TaskCreationOptions.RunContinuationsAsynchronously);
        node.Writes.OpenSession(range.Group, deadline, (index, error) =>
        {
            if (error is not null) completion.TrySetException(new NodeException(error));
            else
                completion.TrySetResult(
                    new OpenSessionResponse
                    {
                        SessionGroup = SessionId.Of(range.Group, index.Value, user).Group.Value,
                        SessionIndex = index.Value,
                        TimeToLiveMs = (ulong)limits.SessionTimeToLive.TotalMilliseconds,
                    });
        }, user);
        return completion.Task;
    }

    /// <summary>The fields that all write requests have in common.</summary>
    private readonly record struct CommonWriteFields(string Keyspace, ByteString Key, Route? Route, WriteId? WriteId,
        Fence? Fence);

    private Task<TResponse> Write<TRequest, TResponse>(RequestContext context, TRequest request, CommonWriteFields head,
        Operation operation, ResponseFactory<TResponse> respond)
        where TRequest : class
        where TResponse : class =>
        Serve(context, request, Consistency.Linearizable, head.Route,
            () => ranges.Resolve(head.Keyspace, head.Key.Span, head.Route), range =>
        {
            var now = time.Now;
            var write = new AwaitedWrite<TResponse>(_completions, range, respond)
            {
                Kind = (OperationKind)operation.OperationCase, Begin = now, Origin = CallOrigins.Of(context),
                Commands = CommandsOf(range, head, operation),
                Deadline = now + CallTimeLimit.Left(context), IsRouted = head.Route is not null,
            };
            // Cancellation or the deadline fails the call, but does not stop the write.
            context.ExplainDeadline(Errors.MayBeProposed);
            _proposals.Add(write);
            return write.Response;
        });

    /// <summary>
    /// Builds a batch of one operation, because a batch has the same encoding as the commands in the log.
    /// </summary>
    private ValidatedCommands CommandsOf(RangeDescriptor range, CommonWriteFields head, Operation operation)
    {
        var batch = new Batch { Route = new Route { RangeId = range.Id.Value, Epoch = range.Epoch } };
        if (head.WriteId is { } id)
        {
            if (id.Sequence == 0)
                throw new NodeException(
                    new NodeError(NodeErrorCode.InvalidArgument, "write_id.sequence: must be at least 1"));
            if ((id.SessionGroup & NamedSessions.Marker) != 0) _sessionLimits.RefreshIfDue(range.Group);
            (batch.SessionGroup, batch.SessionIndex, batch.LowestAwaited, operation.Sequence) = (id.SessionGroup,
                id.SessionIndex, id.LowestAwaited, id.Sequence);
        }

        operation.Fence = head.Fence;
        batch.Operations.Add(operation);
        var refusal = limits.Check(batch.ToByteArray(), range, out var validated);
        // Only a batch promises an order that a transaction across ranges would lose.
        if (refusal is { Status: CommandStatus.NotColocated })
        {
            operation.Transaction!.AcrossRanges = true;
            refusal = limits.Check(batch.ToByteArray(), range, out validated);
        }

        if (refusal is { } found) throw new NodeException(NodeError.Of(found with { Operation = null }));
        return operation.Transaction is null ? validated : CrossRangeMarker.Mark(validated, range);
    }

    private ValidatedCommands CommandsOf(RangeDescriptor range, Batch writes)
    {
        if ((writes.SessionGroup & NamedSessions.Marker) != 0) _sessionLimits.RefreshIfDue(range.Group);
        var routed = new Batch
        {
            Route = new Route { RangeId = range.Id.Value, Epoch = range.Epoch }, SessionGroup = writes.SessionGroup,
            SessionIndex = writes.SessionIndex, LowestAwaited = writes.LowestAwaited,
            Operations = { writes.Operations },
        };
        if (limits.Check(CrossRangeMarker.Mark(routed.ToByteArray(), range), range, out var validated) is { } refusal)
            throw new NodeException(NodeError.Of(refusal));
        return validated.AcrossRanges
            ? throw Invalid("batch.operations: a transaction across ranges needs a call of its own") : validated;
    }

    private static bool DeletesWithoutBounds(TransactionRequest transaction) =>
        transaction.Success.Any(DeletesWithoutBounds) || transaction.Failure.Any(DeletesWithoutBounds);

    private static bool DeletesWithoutBounds(TransactionOperation operation) =>
        operation.Delete is { Key.IsEmpty: true, HasEnd: true, End.IsEmpty: true }
        || (operation.Transaction is { } nested && DeletesWithoutBounds(nested));

    private static NodeException Invalid(string message) => new(new NodeError(NodeErrorCode.InvalidArgument, message));

    private async Task<GetResponse> ReadAsync(RangeDescriptor range, GetRequest request, RequestContext context)
    {
        using var recorded = calls.Begin("get", CallOrigins.Of(context), range, request.Key.Memory);
        var query = new GetQuery(new RangeRoute(range.Id, range.Epoch), request.Key.Memory,
            (ReadConsistency)request.Consistency, TimeSpan.FromMilliseconds(request.MaxStalenessMs),
            request.Revision == 0 ? null : new Revision(request.Revision)) { Trace = recorded };
        GetAnswer answer;
        try
        {
            answer = await BudgetedReads
                .GetAsync(node, query, context.Memory.Response, context.CancellationToken)
                .ConfigureAwait(false);
        }
        catch (Exception e)
        {
            recorded.Fail(e);
            throw;
        }
        recorded.Bytes = answer.Value?.Value.Length ?? 0;
        return new GetResponse
        {
            Header = new ResponseHeader
            {
                RangeId = range.Id.Value, Epoch = range.Epoch, Revision = answer.Revision.Value,
            },
            Kv = answer.Value is { } value ? CommandResponses.ToProto(value, new TtlClock(node, range.Group)) : null,
            Contended = node.Turns.Contended.Contains(range.Keyspace, request.Key.Span),
        };
    }

    private async Task<ScanResponse> ScanAsync(RangeDescriptor range, ScanRequest request, RequestContext context)
    {
        using var recorded = calls.Begin("scan", CallOrigins.Of(context), range, request.Start.Memory);
        try
        {
            return await _scans.PageAsync(range, request, recorded, context.Memory.Response, timeLimit: null,
                CallTimeLimit.Deadline(context, time), context.CancellationToken).ConfigureAwait(false);
        }
        catch (Exception e)
        {
            recorded.Fail(e);
            throw;
        }
    }

    private Task<TResponse> Serve<TRequest, TResponse>(RequestContext context, TRequest request,
        Consistency consistency, Route? route, Func<RangeDescriptor> find, Func<RangeDescriptor, Task<TResponse>> here)
        where TRequest : class
        where TResponse : class
    {
        var wanted = consistency is Consistency.Follower or Consistency.Bounded or Consistency.Stale
            ? ReplicaRequirement.Any : ReplicaRequirement.Leader;
        var routing = new Routing(wanted) { ExplainsDeadline = true, FollowsMoves = route is null };
        return router.ServeAsync(context, request, routing, find, static range => range.Group, here);
    }
}
