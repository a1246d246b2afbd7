using Grpc.Core;
using KvStore.Client.Internal.Operations;

namespace KvStore.Client.Internal.Transport;

/// <summary>
/// Sends operations to a node over a <see cref="SessionStream"/>, which is opened on demand. A single loop, the pump,
/// sends the queued operations, and new operations accumulate while it writes. Small writes also wait for the results
/// of the previous batch, because each batch has a fixed cost on every replica (docs/internals/decisions/threads.md).
/// </summary>
internal sealed class SessionSender : IOperationSender
{
    /// <summary>The size limit of a request, which is well below the 4 MiB that a node accepts.</summary>
    private const int RequestBytesMax = 1 << 20;

    /// <summary>
    /// The size limit of a request in a bulk load. It is small, because other clients' writes may have to wait behind a
    /// request.
    /// </summary>
    private const int BulkRequestBytesMax = 64 << 10;

    /// <summary>
    /// New writes normally wait until the previous batch has been answered, so that they form a larger batch. They are
    /// sent at once if this many writes are queued or a value is larger than this size, because further batching would
    /// gain nothing.
    /// </summary>
    private const int HeldWritesMax = 256, HeldValueBytesMax = 4 << 10;

    private readonly NodeConnection _connection;
    private readonly Dispatcher _dispatcher;
    /// <summary>Null unless the client is a bulk load.</summary>
    private readonly BulkQueueTime? _bulk;
    /// <summary>Null in a bulk load, which the node paces.</summary>
    private readonly SendWindows? _windows;
    private readonly Action<Operation> _append;
    private readonly Lock _gate = new();
    private readonly List<Operation> _expired = [];
    private readonly List<Operation> _misplaced = [];
    private List<Operation> _queue = [];
    private List<Operation> _taken = [];
    /// <summary>Whether the queue contains a read or a large write.</summary>
    private bool _isUrgent;
    private bool _pumping;
    private bool _closed;
    private SessionStream? _stream;

    public SessionSender(NodeConnection connection, Dispatcher dispatcher, bool isBulk)
    {
        _connection = connection;
        _dispatcher = dispatcher;
        _bulk = isBulk ? new BulkQueueTime() : null;
        _windows = isBulk ? null : new SendWindows(dispatcher, _ => WindowLimits.OfStream(dispatcher.AttemptTimeout));
        _append = Append;
    }

    /// <summary>
    /// Whether the queue should be sent now. The caller must hold the lock. Delayed writes are checked again on the
    /// stream's next response or the next tick of the deadline timer.
    /// </summary>
    private bool HasOperationsDue => _queue.Count > 0
        && (_isUrgent || _queue.Count >= HeldWritesMax || _stream is not { AwaitsBatch: true });

    public void Enqueue(Operation operation)
    {
        bool closed;
        lock (_gate)
        {
            closed = _closed;
            if (!closed)
            {
                if (_windows?.Of(operation).TryEnter(operation) != false) Append(operation);
                if (_pumping) return;
            }
        }
        if (closed) _dispatcher.OnFailure(operation, Dispatcher.Disposed);
        else if (!CompletionQueue.FlushesLater(this)) Flush();
    }

    public void Flush()
    {
        lock (_gate)
        {
            if (!_closed) _windows?.Admit(_append);
            if (_pumping || !HasOperationsDue) return;
            _pumping = true;
        }
        _ = PumpAsync();
    }

    public bool Sweep(long now)
    {
        // This comes first, so that the places that an unresponsive node frees below are not filled again.
        var pending = _windows?.Sweep(now) ?? false;
        SessionStream? stream;
        lock (_gate)
        {
            if (_bulk is not null) _queue.ForEach(_bulk.ExtendUnsent);
            WaitingList.TakeExpired(_queue, now, _expired);
            pending |= _queue.Count > 0 || _pumping;
            stream = _stream;
        }
        foreach (var operation in _expired) _dispatcher.Expire(operation, TimeoutPhase.Waiting);
        _expired.Clear();
        if (stream is not null) pending |= stream.Sweep(now, _expired, _misplaced);
        foreach (var operation in _expired) _dispatcher.Expire(operation, TimeoutPhase.Sent);
        foreach (var operation in _misplaced)
            _dispatcher.OnFailure(operation,
                new Failure(Protocol.V1.ErrorCode.Unavailable, $"{_connection.Address} is not responding")
                {
                    OutcomeUnknown = true,
                });
        _expired.Clear();
        _misplaced.Clear();
        Flush();
        return pending;
    }

    public void Close()
    {
        List<Operation> left;
        SessionStream? stream;
        lock (_gate)
        {
            _closed = true;
            (left, _queue) = (_queue, []);
            stream = _stream;
        }
        stream?.Close();
        foreach (var operation in left) _dispatcher.OnFailure(operation, Dispatcher.Disposed);
        _windows?.Close();
    }

    /// <summary>The caller must hold the lock.</summary>
    private void Append(Operation operation)
    {
        _bulk?.Enqueued(operation);
        _queue.Add(operation);
        _isUrgent |= !operation.IsWrite || operation.Value.Length > HeldValueBytesMax;
    }

    /// <summary>Sends operations until none are due. At most one pump runs at a time.</summary>
    private async Task PumpAsync()
    {
        while (true)
        {
            lock (_gate)
            {
                if (!HasOperationsDue)
                {
                    _pumping = false;
                    return;
                }
                (_queue, _taken, _isUrgent) = (_taken, _queue, false);
            }
            var bytesMax = _bulk is null ? RequestBytesMax : BulkRequestBytesMax;
            for (var index = 0; index < _taken.Count;)
            {
                var stream = OpenStream();
                var next = stream is null
                    ? index : await stream.SendAsync(_taken, index, bytesMax).ConfigureAwait(false);
                if (next == index) FailUnsent(_taken[index++]);
                else index = next;
            }
            _taken.Clear();
            _dispatcher.Completions.DrainElsewhere();
        }
    }

    private void FailUnsent(Operation operation)
    {
        _bulk?.ExtendUnsent(operation);
        _dispatcher.OnFailure(operation, _connection.BackoffFailure is { } last
            ? last with { OutcomeUnknown = false }
            : new Failure(Protocol.V1.ErrorCode.Unavailable,
                $"{_connection.Address}: the stream closed before the operation was sent"));
    }

    private SessionStream? OpenStream()
    {
        if (_stream is { IsClosed: false } open) return open;
        if (_connection.BackoffFailure is not null) return null;
        SessionStream stream;
        try
        {
            stream = new SessionStream(_connection, _dispatcher, _bulk);
        }
        // A channel throws here if it has been disposed, for example. The pump must survive to fail its operations.
        catch (Exception e) when (e is ObjectDisposedException or RpcException)
        {
            _connection.Rest(FailureReader.Read(e, _connection.Address), _dispatcher.Now);
            return null;
        }
        lock (_gate)
        {
            if (_closed) return null;
            _stream = stream;
        }
        stream.Start();
        return stream;
    }
}
