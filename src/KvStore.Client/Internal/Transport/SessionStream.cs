using Grpc.Core;
using KvStore.Client.Internal.Operations;
using KvStore.Client.Internal.Wire;
using KvStore.Protocol;
using KvStore.Protocol.V1;
using KvStore.Protocol.Wire;
using KvStore.Shared.Wire;

namespace KvStore.Client.Internal.Transport;

/// <summary>
/// One gRPC <c>Session</c> stream to a node. It assigns ids to operations, sends them, and matches each response to its
/// operation. Only one caller may send at a time.
/// </summary>
internal sealed class SessionStream
{
    /// <summary>
    /// While at least this many writes of the latest request are unanswered, new writes wait for their results and are
    /// then sent together in one batch. A lightly loaded client stays below this number, so its writes never wait.
    /// </summary>
    private const int BatchWritesMin = 4;

    /// <summary>
    /// The longest time that new writes wait for the previous batch, which limits the delay that a distant or blocked
    /// group can cause.
    /// </summary>
    private static readonly TimeSpan BatchWaitMax = TimeSpan.FromMilliseconds(5);

    private readonly NodeConnection _connection;
    private readonly Dispatcher _dispatcher;
    private readonly BulkQueueTime? _bulk;
    private readonly AsyncDuplexStreamingCall<OutgoingRequest, IncomingResponse> _call;
    private readonly OutgoingRequest _request = new();
    private readonly Action _readOn;
    private readonly Lock _gate = new();
    private readonly SlotTable _slots = new();
    private readonly List<Operation> _riders = [];
    private readonly List<Operation> _ended = [];
    private readonly List<(Operation Operation, Failure Failure)> _failed = [];
    /// <summary>Completes when the stream has closed and has handed its operations back.</summary>
    private readonly TaskCompletionSource _closure = new();
    private Task<bool> _next = Task.FromResult(true);
    private bool _closed;
    private long _heardAt;
    /// <summary>When the latest request was sent, and how many of its writes are unanswered.</summary>
    private long _sentAt;
    private int _unansweredWrites;

    public SessionStream(NodeConnection connection, Dispatcher dispatcher, BulkQueueTime? bulk)
    {
        _connection = connection;
        _dispatcher = dispatcher;
        _bulk = bulk;
        _readOn = Read;
        _heardAt = dispatcher.Now;
        _call = connection.Invoker.AsyncDuplexStreamingCall(SessionMethod.Instance, null,
            bulk is not null ? new CallOptions(new Metadata { { CallHeaders.Bulk, "1" } }) : default);
    }

    /// <summary>
    /// Whether a batch of writes was sent so recently that new writes should wait for its results. Takes no lock.
    /// </summary>
    public bool AwaitsBatch => Volatile.Read(ref _unansweredWrites) >= BatchWritesMin
        && _dispatcher.Elapsed(Volatile.Read(ref _sentAt)) < BatchWaitMax;

    public bool IsClosed
    {
        get
        {
            lock (_gate) return _closed;
        }
    }

    /// <summary>
    /// Starts reading responses. This is separate from the constructor, because a response may arrive immediately.
    /// </summary>
    public void Start()
    {
        // Do not run callers' continuations on this thread. It belongs to the sender's send loop, which a blocking
        // continuation would stall.
        using var deferred = CompletionQueue.Defer();
        _next = _call.ResponseStream.MoveNext(CancellationToken.None);
        Read();
    }

    /// <summary>
    /// Sends one request with the operations that start at <paramref name="from"/>, up to about
    /// <paramref name="bytesMax"/> bytes.
    /// </summary>
    /// <returns>The index after the last operation that was taken. The stream now owns the taken operations. A closed
    /// stream takes none.</returns>
    public async ValueTask<int> SendAsync(List<Operation> operations, int from, int bytesMax)
    {
        var next = Fill(operations, from, bytesMax);
        // A write that waits for flow control may never complete if the node closes the stream meanwhile.
        if (!_request.IsEmpty) await Task.WhenAny(WriteAsync(), _closure.Task).ConfigureAwait(false);
        return next;
    }

    /// <summary>
    /// Removes the operations that have expired or were cancelled and, if the node is unresponsive, those that are now
    /// routed to another node. The caller takes ownership of them.
    /// </summary>
    /// <returns>Whether any operation still awaits a response.</returns>
    public bool Sweep(long now, List<Operation> expired, List<Operation> misplaced)
    {
        lock (_gate)
        {
            if (_slots.Count == 0) return false;
            _slots.Take(o =>
            {
                _bulk?.ExtendSent(o);
                return o.Deadline <= now || o.IsClaimed;
            }, expired);
            var silentSince = now - _dispatcher.AttemptTicks;
            if (Volatile.Read(ref _heardAt) <= silentSince)
                _slots.Take(o => o.SentAt <= silentSince && _dispatcher.IsRoutedElsewhere(o, _connection), misplaced);
            return _slots.Count > 0;
        }
    }

    public void Close() => End(new RpcException(Status.DefaultCancelled, "The client was disposed."));

    private async Task WriteAsync()
    {
        try
        {
            await _call.RequestStream.WriteAsync(_request).ConfigureAwait(false);
        }
        catch (Exception e)
        {
            // Any write error makes the stream unusable, so it is closed and its operations fail with the error.
            End(e);
        }
    }

    private int Fill(List<Operation> operations, int from, int bytesMax)
    {
        var now = _dispatcher.Now;
        var index = from;
        var bytes = 0;
        lock (_gate)
        {
            _request.Clear();
            if (_closed) return from;
            if (_slots.Count == 0) Volatile.Write(ref _heardAt, now);
            (_sentAt, _unansweredWrites) = (now, 0);
            for (; index < operations.Count && bytes < bytesMax && !_slots.IsFull; index++)
            {
                var operation = operations[index];
                if (bytes > 0 && bytes + operation.Key.Length + operation.Value.Length > bytesMax) break;
                if (operation.IsClaimed)
                {
                    operation.Release();
                    continue;
                }
                if (_bulk is null && operation.Deadline <= now)
                {
                    _dispatcher.Expire(operation, TimeoutPhase.Waiting);
                    continue;
                }
                bytes += Add(operation, now);
                if (operation.Later is null) continue;

                var limits = new RiderLimits(operation, Math.Min(bytesMax - bytes, _slots.Room), takesReads: true,
                    operation.Window?.RiderRoom ?? int.MaxValue);
                _dispatcher.TakeRiders(operation, limits, _connection.Address, _riders);
                foreach (var rider in _riders)
                {
                    operation.Window?.Enter(rider);
                    _bulk?.Enqueued(rider);
                    bytes += Add(rider, now);
                }
                _riders.Clear();
            }
            _request.Seal();
        }
        return index;
    }

    /// <summary>Adds an operation to the request, and returns its size. The caller holds the lock.</summary>
    private int Add(Operation operation, long now)
    {
        if (operation.Sequence == 0 && operation.Session is { } session) operation.Sequence = session.Take();
        _bulk?.ExtendUnsent(operation);
        operation.SentAt = now;
        if (operation.IsWrite) _unansweredWrites++;
        var id = _slots.Add(operation);
        _request.BatchFor(operation).Add(operation, id, _dispatcher.MillisecondsUntil(operation.Deadline, now));
        if (operation.Telemetry is { } telemetry) _request.AddTrace(id, telemetry);
        return operation.WireBytes;
    }

    /// <summary>
    /// Processes responses as long as they are available. When none is ready, it registers a callback for the next
    /// response, and then runs the callers' continuations on this thread.
    /// </summary>
    private void Read()
    {
        while (true)
        {
            if (!_next.IsCompleted)
            {
                _next.ConfigureAwait(false).GetAwaiter().UnsafeOnCompleted(_readOn);
                break;
            }
            try
            {
                if (!_next.GetAwaiter().GetResult())
                {
                    End(new RpcException(new Status(StatusCode.Unavailable, "the node closed the stream")));
                    break;
                }
                Receive(_call.ResponseStream.Current);
                _next = _call.ResponseStream.MoveNext(CancellationToken.None);
            }
            catch (Exception e)
            {
                // Any read error closes the stream, so that no caller keeps waiting for a response.
                End(e);
                break;
            }
        }
        _dispatcher.Completions.Drain();
        // This sends the writes that the continuations have started, together with the writes that were waiting for
        // this response.
        _connection.Sender.Flush();
    }

    private void Receive(IncomingResponse response)
    {
        var (now, before) = (_dispatcher.Now, Volatile.Read(ref _heardAt));
        Volatile.Write(ref _heardAt, now);
        _connection.Works();
        using (response) Receive(response.Message);
        // Only results and redirects show that the time was spent in the queue. Other errors may follow a stall.
        if (_bulk is not null
            && _failed.TrueForAll(static each => each.Failure.Code is ErrorCode.NotLeader or ErrorCode.EpochNotMatch))
            _bulk.Add(now - before);
        foreach (var (operation, failure) in _failed)
        {
            // One lost key fails a whole batch. The retries have different pauses, and so separate its calls.
            var isAmbiguous = _failed.Count > 1 && failure.NeedsLostKey;
            _dispatcher.OnFailure(operation, isAmbiguous ? failure with { MayBeOfOtherCall = true } : failure);
        }
        _failed.Clear();
    }

    private void Receive(ReadOnlySpan<byte> message)
    {
        lock (_gate)
        {
            var response = new WireReader(message);
            while (response.TryReadField(out var field, out _, out var result))
                if (field == 1) ReceiveResult(result);
        }
    }

    private void ReceiveResult(ReadOnlySpan<byte> message)
    {
        const int ErrorField = 2;
        ulong id = 0;
        var kind = 0;
        ReadOnlySpan<byte> answer = default;
        var result = new WireReader(message);
        while (result.TryReadField(out var field, out var value, out var bytes))
        {
            if (field == 1) id = value;
            else
            {
                kind = field;
                answer = bytes;
            }
        }
        if (_slots.Answered(id) is not { } operation) return;
        _bulk?.Answered(operation);
        if (operation.IsWrite && operation.SentAt == _sentAt) _unansweredWrites--;
        if (kind == ErrorField) _failed.Add((operation, Failure.From(Error.Parser.ParseFrom(answer))));
        else if (kind != AnswerField(operation.Kind))
            _failed.Add(
                (operation,
                    new Failure(ErrorCode.Internal,
                        $"{_connection.Address} returned a result of kind {kind} for an operation of kind "
                        + $"{(int)operation.Kind}")));
        else
        {
            if (_bulk is not null) operation.BulkAnsweredAt = Volatile.Read(ref _heardAt);
            _dispatcher.Answered(operation, answer);
        }
    }

    /// <summary>
    /// Returns the number of the kvstore.v1 OperationResult field that holds the result for a kind of operation.
    /// </summary>
    private static int AnswerField(OperationKind kind) => kind >= OperationKind.Transaction ? (int)kind : (int)kind + 1;

    private void End(Exception cause)
    {
        int unanswered;
        lock (_gate)
        {
            if (_closed) return;
            (_closed, _unansweredWrites) = (true, 0);
            _slots.Take(static _ => true, _ended);
            unanswered = _ended.Count;
        }
        var failure = FailureReader.Read(cause, _connection.Address).OfSharedStream();
        Log.StreamEnded(_dispatcher.Log, _connection.Address, unanswered, failure.Message);
        _connection.Rest(failure, _dispatcher.Now);
        _call.Dispose();
        foreach (var operation in _ended)
        {
            _bulk?.ExtendSent(operation);
            _dispatcher.OnFailure(operation, failure);
        }
        _closure.SetResult();
    }
}
