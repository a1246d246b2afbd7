using Grpc.Core;
using KvStore.Node;
using KvStore.Node.Measures;
using KvStore.Node.Memory;
using KvStore.Protocol.V1;
using KvStore.Protocol.Wire;
using KvStore.Server.Batches;
using KvStore.Server.Memory;
using KvStore.Server.Requests;
using KvStore.Server.Telemetry;
using KvStore.StateMachine.Commands;

namespace KvStore.Server.Session;

/// <summary>
/// The queue of a session's outgoing responses. Any thread may add to it. Only one writer runs at a time, and the
/// responses that accumulate during a write are sent as one message.
/// </summary>
/// <param name="writer">The session's response stream.</param>
/// <param name="answered">Receives the size of each response for the rate limit. Refusals are not reported, because
/// they could keep a user's quota exhausted forever.</param>
internal sealed class SessionOutput(IServerStreamWriter<RawResponse> writer, Action<int>? answered = null)
    : IResponseBuffer
{
    /// <summary>The initial size of a buffer for write results, which is enough for about 256 puts.</summary>
    private const int WriteResultsBytes = 4 << 10;
    private const int PiecesPerMessageMax = 256;
    private const int MessageBytesMax = 1 << 20;
    /// <summary>
    /// The limit on responses that wait for the client to read them. Above it, the session reads no further requests or
    /// keys.
    /// </summary>
    private const int QueuedBytesMax = 4 << 20, QueuedBytesMaxWhenShort = 256 << 10;
    /// <summary>
    /// Responses are split into buffers of about this size. Only a buffer's last result may exceed it.
    /// </summary>
    public const int PieceBytesMax = 64 << 10;
    /// <summary>
    /// The size at which delayed responses are sent even though a scope still delays them, so that the client can read
    /// while more are produced.
    /// </summary>
    private const int HeldBytesMax = 16 << 10;
    private readonly Lock _lock = new();
    // Guarded by _lock.
    private readonly Queue<ResultBuffer> _queue = [];
    /// <summary>
    /// The buffer in <see cref="_queue"/> to which write results are appended, or null if there is none.
    /// </summary>
    private ResultBuffer? _writeResults;
    private bool _pumping;
    private bool _isHolding;
    private int _open;
    private bool _failed;
    /// <summary>
    /// The size of the responses in <see cref="_queue"/>, plus <see cref="PieceBytesMax"/> for each reservation.
    /// </summary>
    private int _queuedBytes;
    /// <summary>The size of the responses that are queued or being written.</summary>
    private int _unsentBytes;
    private Reservation? _unsent;
    private TaskCompletionSource? _drained;
    private TaskCompletionSource? _room;
    // Only the running PumpAsync call accesses these fields.
    private readonly RawResponse _response = new();
    private int _responseBytes;

    /// <summary>Whether the client has opened the session for a bulk load.</summary>
    public bool IsBulk { get; init; }

    /// <summary>The node's memory pressure. When memory is short, the queue limit is lower.</summary>
    public MemoryPressure? Memory { get; init; }

    /// <summary>Counts the unsent responses against the node's memory budget.</summary>
    public CallMemory Call { get; init; } = CallMemory.None;

    /// <summary>The session's user and client.</summary>
    public CallOrigin Origin { get; init; }

    /// <summary>The session's call, which is ended if the responses cannot be written because of a bug.</summary>
    public CancellableCall? Context { get; init; }

    /// <summary>Whether the queue is below its limit, so that more responses may be produced.</summary>
    public bool HasRoom => Volatile.Read(ref _queuedBytes) is var bytes
        && (bytes < QueuedBytesMaxWhenShort || (bytes < QueuedBytesMax && !IsMemoryShort));

    private bool IsMemoryShort => Memory?.Level >= MemoryLevel.NearlyFull || Call.Budget is { IsHalfFull: true };

    /// <summary>Completes when the queue has had room. Other producers may have filled it again since.</summary>
    /// <exception cref="OperationCanceledException">The wait was cancelled.</exception>
    public Task RoomAsync(CancellationToken cancellationToken)
    {
        lock (_lock)
        {
            if (HasRoom) return Task.CompletedTask;
            _room ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            return _room.Task.WaitAsync(cancellationToken);
        }
    }

    /// <summary>
    /// Reserves room for a buffer that is about to be filled, which may take long if it needs disk reads. Returns false
    /// if the queue is full.
    /// </summary>
    public bool TryReserve()
    {
        lock (_lock)
        {
            if (!HasRoom) return false;
            _queuedBytes += PieceBytesMax;
            return true;
        }
    }

    /// <summary>
    /// Releases the room that <see cref="TryReserve"/> reserved, whether or not a buffer will be posted.
    /// </summary>
    public void EndReservation()
    {
        lock (_lock)
        {
            _queuedBytes -= PieceBytesMax;
            if (HasRoom) SignalRoom();
        }
    }

    /// <summary>Registers a pending response, for which <see cref="DrainedAsync"/> will wait.</summary>
    public void Opened()
    {
        lock (_lock) _open++;
    }

    /// <summary>
    /// Completes one pending response (see <see cref="Opened"/>) by appending it to the results of other write batches.
    /// It sends nothing, so call <see cref="Flush"/> afterwards.
    /// </summary>
    public void Buffer(ReadOnlySpan<ulong> ids, ReadOnlySpan<OperationKind> kinds, ReadOnlySpan<CommandResult> results)
    {
        var bytes = 0;
        lock (_lock)
        {
            _open--;
            if (_failed) return;
            for (var i = 0; i < results.Length; i++)
            {
                // A transaction's result may be as large as the client's message limit, so a large result starts a new
                // buffer.
                if (_writeResults is null || _writeResults.Length + (results[i].Response?.Length ?? 0) >= PieceBytesMax)
                    _queue.Enqueue(_writeResults = new ResultBuffer(WriteResultsBytes));
                var before = _writeResults.Length;
                try
                {
                    if (results[i].Status == CommandStatus.EpochNotMatch && Disclose is not null)
                        _writeResults.Error(ids[i], Disclose(CommandResponses.ErrorOf(results[i])!));
                    else _writeResults.Command(ids[i], kinds[i], results[i]);
                }
                catch (Exception e)
                {
                    _writeResults.Error(ids[i], Report(NodeError.Unexpected(e, outcomeUnknown: true)));
                }
                bytes += _writeResults.Length - before;
            }
            _queuedBytes += bytes;
            CountUnsent(bytes);
        }
        try
        {
            answered?.Invoke(bytes);
        }
        catch (Exception e)
        {
            ReportUnrecorded(e);
        }
    }

    /// <summary>Removes what the caller may not learn from an error. It is null without access control.</summary>
    public Func<NodeError, NodeError>? Disclose { get; init; }

    /// <inheritdoc cref="UnexpectedFailures.Report"/>
    public NodeError Report(NodeError error)
    {
        var disclosed = Disclose?.Invoke(error) ?? error;
        return Context?.Report(disclosed) ?? disclosed;
    }

    /// <summary>
    /// Reports an exception from the recording of a batch. Its operations still get their results, because they belong
    /// to many callers, and their outcome is known.
    /// </summary>
    public void ReportUnrecorded(Exception failure) => Report(NodeError.Unexpected(failure, outcomeUnknown: false));

    /// <summary>Never blocks, because the writing happens on the thread pool.</summary>
    public void Flush()
    {
        lock (_lock)
        {
            if (_pumping || _queue.Count == 0) return;
            _pumping = true;
        }
        PumpOnThreadPool();
    }

    /// <summary>
    /// Posts a part of a pending response. The last part must be posted with <see cref="PostAndWrite"/>.
    /// </summary>
    public void PostPart(ResultBuffer piece)
    {
        Opened();
        Answer(piece, WriterThreadChoice.ThreadPool);
    }

    /// <summary>Completes one pending response. The calling thread may write it to the socket itself.</summary>
    public void PostAndWrite(ResultBuffer piece) => Answer(piece, WriterThreadChoice.ThisThread);

    /// <summary>
    /// Until the scope ends, <see cref="PostAndWrite"/> does not start a write for small responses. The gets of one
    /// request then usually share a message, which wakes the client only once.
    /// </summary>
    public DeferredFlushScope Hold()
    {
        lock (_lock) _isHolding = true;
        return new DeferredFlushScope(this);
    }

    /// <summary>
    /// Writes the responses that were delayed for batching. Call it before slow work, so that they do not wait for that
    /// work.
    /// </summary>
    public void EndHold()
    {
        lock (_lock)
        {
            _isHolding = false;
            if (_pumping || _queue.Count == 0) return;
            _pumping = true;
        }

        _ = PumpAsync();
    }

    /// <summary>Completes one pending response by recording and refusing a batch from an operation on.</summary>
    public void Refuse(in BatchHeader header, int first, NodeError error, in BatchTelemetry telemetry)
    {
        try
        {
            telemetry.End(first, header.Count - first, error.Code);
        }
        catch (Exception e)
        {
            // If the recording has caused the error, it has only failed for a second time.
            if (error.Cause is null) ReportUnrecorded(e);
        }
        Refuse(header.Ids.AsSpan(first, header.Count - first), error);
    }

    /// <summary>Completes one pending response with the same error for all the given operations.</summary>
    public void Refuse(ReadOnlySpan<ulong> ids, NodeError error)
    {
        var details = Format(error);
        var buffer = new ResultBuffer(256);
        foreach (var id in ids)
        {
            if (buffer.Length >= PieceBytesMax)
            {
                Opened();
                Enqueue(buffer, WriterThreadChoice.ThreadPool);
                buffer = new ResultBuffer(PieceBytesMax);
            }

            buffer.Write(new OperationResult { Id = id, Error = details });
        }

        Enqueue(buffer, WriterThreadChoice.ThreadPool);
    }

    /// <summary>Completes when every pending response has been written, or the stream has failed.</summary>
    public Task DrainedAsync()
    {
        lock (_lock)
        {
            if (_failed || (_open == 0 && !_pumping && _queue.Count == 0)) return Task.CompletedTask;
            _drained ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            return _drained.Task;
        }
    }

    public readonly ref struct DeferredFlushScope(SessionOutput output)
    {
        public void Dispose() => output.EndHold();
    }

    private enum WriterThreadChoice { ThreadPool, ThisThread }

    /// <summary>It must not throw, because a write is refused on a worker of the node.</summary>
    private Error Format(NodeError error)
    {
        try
        {
            return Errors.ToProto(Report(error));
        }
        catch (Exception e)
        {
            return Errors.ToProto(Report(NodeError.Unexpected(e, error.OutcomeUnknown)));
        }
    }

    private void Answer(ResultBuffer piece, WriterThreadChoice where)
    {
        answered?.Invoke(piece.Length);
        Enqueue(piece, where);
    }

    private void Enqueue(ResultBuffer piece, WriterThreadChoice where)
    {
        lock (_lock)
        {
            _open--;
            if (_failed)
            {
                piece.Release();
                return;
            }

            _queue.Enqueue(piece);
            _queuedBytes += piece.Length;
            CountUnsent(piece.Length);
            if (_pumping || (_isHolding && where == WriterThreadChoice.ThisThread && _queuedBytes < HeldBytesMax))
                return;
            _pumping = true;
        }

        if (where == WriterThreadChoice.ThisThread) _ = PumpAsync();
        else PumpOnThreadPool();
    }

    private void PumpOnThreadPool() =>
        ThreadPool.UnsafeQueueUserWorkItem(static output => _ = output.PumpAsync(), this, preferLocal: false);

    private async Task PumpAsync()
    {
        try
        {
            while (Take()) await writer.WriteAsync(_response).ConfigureAwait(false);
        }
        catch (Exception e)
        {
            if (!Errors.EndsCall(e) && e is not (IOException or InvalidOperationException))
                Context?.End(Report(NodeError.Unexpected(e, outcomeUnknown: true)));
            // The stream is closed. The client learns the outcome of its writes by retrying them with the same write
            // ids.
            lock (_lock)
            {
                (_failed, _pumping, _writeResults) = (true, false, null);
                while (_queue.TryDequeue(out var piece))
                {
                    _queuedBytes -= piece.Length;
                    piece.Release();
                }

                _drained?.TrySetResult();
                SignalRoom();
            }
        }
    }

    private bool Take()
    {
        lock (_lock)
        {
            CountUnsent(-_responseBytes);
            var bytes = 0;
            while (_response.Pieces.Count < PiecesPerMessageMax && _queue.TryPeek(out var piece)
                && (bytes == 0 || bytes + piece.Length <= MessageBytesMax))
            {
                _response.Pieces.Add(_queue.Dequeue());
                bytes += piece.Length;
                if (piece == _writeResults) _writeResults = null;
            }

            (_queuedBytes, _responseBytes) = (_queuedBytes - bytes, bytes);
            if (HasRoom) SignalRoom();
            if (_response.Pieces.Count > 0) return true;
            _pumping = false;
            if (_open == 0) _drained?.TrySetResult();
            return false;
        }
    }

    /// <summary>The caller must hold the lock.</summary>
    private void CountUnsent(int bytes) => (_unsent ??= Call.NewResponse()).Transfer(_unsentBytes += bytes);

    /// <summary>Wakes the producers that wait for room. The caller must hold the lock.</summary>
    private void SignalRoom()
    {
        _room?.TrySetResult();
        _room = null;
    }
}
