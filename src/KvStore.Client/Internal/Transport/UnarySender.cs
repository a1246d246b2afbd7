using System.Text;
using Google.Protobuf;
using Grpc.Core;
using KvStore.Client.Internal.Operations;
using KvStore.Client.Internal.Routing;
using KvStore.Client.Internal.Wire;
using KvStore.Protocol;
using KvStore.Protocol.V1;
using KvStore.Protocol.Wire;
using KvStore.Shared.Versions;

namespace KvStore.Client.Internal.Transport;

/// <summary>Sends each operation to a node in a unary gRPC call, which only its riders share.</summary>
internal sealed class UnarySender(NodeConnection connection, Dispatcher dispatcher, bool isBulk) : IOperationSender
{
    /// <summary>A node's rate limit delays the response to a bulk write by up to this time.</summary>
    private static readonly TimeSpan BulkPauseMax = TimeSpan.FromSeconds(5);

    private const int RiderBytesMax = 256 << 10;

    private readonly AttemptTimer _limit =
        new(TimeSpan.FromMilliseconds(dispatcher.UnaryAttemptMilliseconds) + (isBulk ? BulkPauseMax : default),
            dispatcher.Time);

    /// <summary>Null until the first operation that needs a window.</summary>
    private SendWindows? _windows;

    /// <summary>Bulk writes have no window, because the node paces them. Neither has a single HTTP request.</summary>
    public void Enqueue(Operation operation)
    {
        var hasWindow = !isBulk && dispatcher.Connections.Only is null;
        if (!hasWindow || (_windows ?? CreateWindows()).Of(operation).TryEnter(operation)) _ = SendAsync(operation);
    }

    public void Flush()
    {
    }

    public bool Sweep(long now)
    {
        if (_windows is null) return false;
        var pending = _windows.Sweep(now);
        _windows.Admit(SendLater);
        return pending;
    }

    public void Close() => _windows?.Close();

    private SendWindows CreateWindows() => LazyInitializer.EnsureInitialized(ref _windows,
        () => new(dispatcher, isWrite => WindowLimits.OfUnaryCalls(isWrite, dispatcher.AttemptTimeout)));

    private void AdmitWaiting(SendWindow? window)
    {
        while (window?.Admit() is { } operation) SendLater(operation);
    }

    /// <summary>An attempt can fail synchronously, so sending at once could recurse per waiting operation.</summary>
    private void SendLater(Operation operation) =>
        ThreadPool.UnsafeQueueUserWorkItem(static next => _ = next.Sender.SendAsync(next.operation),
            (Sender: this, operation), preferLocal: false);

    private async Task SendAsync(Operation operation)
    {
        var window = operation.Window;
        if (operation.IsClaimed)
        {
            operation.Release();
            AdmitWaiting(window);
            return;
        }
        Failure? failure = null;
        CallOptions options = default;
        var shared = WithRiders(operation);
        try
        {
            var now = dispatcher.Now;
            if (operation.Sequence == 0 && operation.Session is { } session) operation.Sequence = session.Take();
            operation.SentAt = now;
            options = OptionsOf(operation, now);
            var call = shared is null ? Call(operation, options)
                : connection.Kv.WriteInOrderAsync(OrderedBatch.RequestOf(shared), options).ResponseAsync;
            await call.ConfigureAwait(false);
            _limit.Completed(now);
            if (shared is null) Take(operation, call);
            else OrderedBatch.Answer(dispatcher, shared, ((Task<WriteInOrderResponse>)call).Result);
            connection.Works();
        }
        catch (RpcException e) when (e.StatusCode == StatusCode.Cancelled
            && options.CancellationToken.IsCancellationRequested)
        {
            // In a large cluster, the next maps may all come from nodes that do not know the group's new leader.
            _ = connection.Stalls?.CheckAsync();
            failure = new Failure(ErrorCode.DeadlineExceeded, $"{connection.Address}: the attempt timed out")
            {
                OutcomeUnknown = true, Cause = e,
            };
        }
        catch (Exception e) when (e is RpcException or InvalidOperationException or IOException
            or ObjectDisposedException or OperationCanceledException)
        {
            failure = FailureReader.Read(e, connection.Address);
        }
        if (failure is not null)
        {
            if (failure is { Code: ErrorCode.Unavailable, OutcomeUnknown: false, Cause: not null })
                connection.Rest(failure, dispatcher.Now);
            foreach (var failed in shared ?? [operation])
            {
                if (failed.Deadline <= dispatcher.Now && failure.Code == ErrorCode.DeadlineExceeded
                    && failure.OutcomeUnknown)
                    dispatcher.Expire(failed, TimeoutPhase.Sent);
                else dispatcher.OnFailure(failed, failure);
            }
        }
        AdmitWaiting(window);
        dispatcher.Completions.Drain();
    }

    /// <summary>Returns a write and the writes that follow it in one call, or null if there are none.</summary>
    private List<Operation>? WithRiders(Operation first)
    {
        if (first.Later is null || first.IsLoggedRead || !dispatcher.Topology.Supports(ClusterFeature.OrderedWrites))
            return null;
        var writes = new List<Operation>();
        var limits = new RiderLimits(first, RiderBytesMax - first.Value.Length, takesReads: false);
        dispatcher.TakeRiders(first, limits, connection.Address, writes);
        return writes.Count == 0 ? null : [first, .. writes];
    }

    /// <summary>
    /// Returns the options of an attempt. The caller's deadline is sent to the node only if it is earlier than the
    /// attempt's timeout.
    /// </summary>
    private CallOptions OptionsOf(Operation operation, long now)
    {
        var (headers, left) = (operation.Telemetry?.Headers, dispatcher.MillisecondsUntil(operation.Deadline, now));
        if (isBulk) (headers ??= []).Add(CallHeaders.Bulk, "1");
        return left <= _limit.Limit.TotalMilliseconds ? new CallOptions(headers, Ambient.UtcNow.AddMilliseconds(left))
            : new CallOptions(headers, cancellationToken: _limit.Begin(TimeSpan.FromMilliseconds(left)));
    }

    /// <summary>
    /// Starts the call for an operation, and returns the task of its response, which <see cref="Take"/> reads.
    /// </summary>
    private Task Call(Operation o, CallOptions options) => o.Kind switch
    {
        OperationKind.Get => connection.Kv.GetAsync(Get(o), options).ResponseAsync,
        OperationKind.Put => connection.Kv.PutAsync(Put(o), options).ResponseAsync,
        OperationKind.Delete => connection.Kv.DeleteAsync(Delete(o), options).ResponseAsync,
        OperationKind.CompareAndSwap => connection.Kv.CompareAndSwapAsync(CompareAndSwap(o), options).ResponseAsync,
        OperationKind.Transaction => connection.Kv.TransactionAsync(Transaction(o), options).ResponseAsync,
        OperationKind.Load => connection.Kv.LoadAsync(Load(o), options).ResponseAsync,
        _ => connection.Kv.IncrementAsync(Increment(o), options).ResponseAsync,
    };

    private void Take(Operation operation, Task call)
    {
        switch (operation.Kind)
        {
            case OperationKind.Get:
                dispatcher.Answered(operation, ((Task<GetResponse>)call).Result,
                    static (o, a) => (o.Entry, o.Flag) = (EntryOf(a.Kv, o.Key), a.Contended));
                break;
            case OperationKind.Put:
                dispatcher.Answered(operation, ((Task<PutResponse>)call).Result,
                    static (o, a) => o.ResultRevision = a.Revision);
                break;
            case OperationKind.Delete:
                dispatcher.Answered(operation, ((Task<DeleteResponse>)call).Result,
                    static (o, a) => (o.Flag, o.ResultRevision) = (a.Existed, a.Revision));
                break;
            case OperationKind.CompareAndSwap:
                dispatcher.Answered(operation, ((Task<CompareAndSwapResponse>)call).Result,
                    static (o, a) =>
                        (o.Flag, o.ResultRevision, o.Entry) = (a.Swapped, a.Revision, EntryOf(a.Current, o.Key)));
                break;
            case OperationKind.Transaction:
                dispatcher.Answered(operation, ((Task<TransactionResponse>)call).Result,
                    static (o, a) => (o.Response, o.ResultRevision) = (a.ToByteArray(), a.Revision));
                break;
            case OperationKind.Load:
                dispatcher.Answered(operation, ((Task<LoadResponse>)call).Result,
                    static (o, a) => o.ResultNumber = a.Applied);
                break;
            default:
                dispatcher.Answered(operation, ((Task<IncrementResponse>)call).Result,
                    static (o, a) => (o.ResultNumber, o.ResultRevision) = (a.Value, a.Revision));
                break;
        }
    }

    private static GetRequest Get(Operation o) =>
        new()
        {
            Keyspace = o.Keyspace, Key = Bytes(o.Key), Consistency = (Consistency)o.Consistency,
            MaxStalenessMs = o.MaxStalenessMilliseconds, Revision = o.AtRevision, Route = RouteOf(o.Route!),
        };

    private static PutRequest Put(Operation o) =>
        new()
        {
            Keyspace = o.Keyspace, Key = Bytes(o.Key), Value = Bytes(o.Value), Lease = o.Lease, Version = o.KeyVersion,
            Route = RouteOf(o.Route!), WriteId = IdOf(o), Fence = FenceOf(o), TtlMs = o.TtlMilliseconds,
            KeepTtl = o.KeepsTtl,
        };

    private static DeleteRequest Delete(Operation o) =>
        new()
        {
            Keyspace = o.Keyspace, Key = Bytes(o.Key), Route = RouteOf(o.Route!), WriteId = IdOf(o), Fence = FenceOf(o),
        };

    private static CompareAndSwapRequest CompareAndSwap(Operation o)
    {
        var request = new CompareAndSwapRequest
        {
            Keyspace = o.Keyspace, Key = Bytes(o.Key), Route = RouteOf(o.Route!), WriteId = IdOf(o), Fence = FenceOf(o),
            TtlMs = o.TtlMilliseconds, KeepTtl = o.KeepsTtl,
        };
        if (o.Expectation.Kind == KvExpectationKind.Value) request.Expected = Bytes(o.Expectation.ExpectedValue.Memory);
        if (o.Expectation.Kind == KvExpectationKind.ModRevision)
            request.ExpectedModRevision = o.Expectation.ExpectedRevision;
        if (!o.Deletes) request.NewValue = Bytes(o.Value);
        return request;
    }

    private static IncrementRequest Increment(Operation o) =>
        new()
        {
            Keyspace = o.Keyspace, Key = Bytes(o.Key), Delta = o.Delta, Route = RouteOf(o.Route!), WriteId = IdOf(o),
            Fence = FenceOf(o), TtlMs = o.TtlMilliseconds, KeepTtl = o.KeepsTtl,
        };

    private static TransactionRequest Transaction(Operation o)
    {
        var request = TransactionRequest.Parser.ParseFrom(o.Value.Span);
        (request.Keyspace, request.Route, request.WriteId, request.Fence) = (o.Keyspace, RouteOf(o.Route!), IdOf(o),
            FenceOf(o));
        return request;
    }

    private static LoadRequest Load(Operation o)
    {
        var request = LoadRequest.Parser.ParseFrom(o.Value.Span);
        (request.Keyspace, request.Route, request.WriteId, request.Fence) = (o.Keyspace, RouteOf(o.Route!), IdOf(o),
            FenceOf(o));
        return request;
    }

    private static ByteString Bytes(ReadOnlyMemory<byte> bytes) => UnsafeByteOperations.UnsafeWrap(bytes);

    private static Route RouteOf(RangeRoute route) => new() { RangeId = route.RangeId, Epoch = route.Epoch };

    private static Fence? FenceOf(Operation o) =>
        o.FenceLock is null ? null : new Fence { Lock = Encoding.UTF8.GetString(o.FenceLock), Token = o.FenceToken };

    private static WriteId? IdOf(Operation o) => o.Session is not { } session ? null : new WriteId
    {
        SessionGroup = session.Group, SessionIndex = session.Index, Sequence = o.Sequence,
        LowestAwaited = session.LowestAwaited,
    };

    private static KvEntry? EntryOf(KeyValue? kv, ReadOnlyMemory<byte> key) =>
        kv is null ? null : KvEntry.From(kv) with { Key = new KvBytes(key) };
}
