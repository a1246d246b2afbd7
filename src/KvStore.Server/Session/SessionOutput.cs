using Grpc.Core;
using KvStore.Node;
using KvStore.Node.Measures;
using KvStore.Node.Memory;
using KvStore.Protocol.Wire;
using KvStore.StateMachine.Commands;

namespace KvStore.Server.Session;

/// <summary>
/// The answers of one session on their way to the client. Any thread posts; one pump at a time writes, and what gathers
/// while it writes goes out as one message.
/// </summary>
/// <param name="writer">The session's stream.</param>
/// <param name="answered">Told the bytes of answers; not of refusals, which would use up a share for ever.</param>
internal sealed class SessionOutput(IServerStreamWriter<RawResponse> writer, Action<int>? answered = null)
    : IResponseBuffer
{
    /// <summary>The initial size of a piece with the results of writes, which is enough for about 256 puts.</summary>
    private const int WriteResultsBytes = 4 << 10;
    private const int PiecesPerMessageMax = 256;
    private const int MessageBytesMax = 1 << 20;
    /// <summary>
    /// Answers that wait for the client's reading; beyond it nothing more is read for this session, from its stream or
    /// for it.
    /// </summary>
    private const int QueuedBytesMax = 4 << 20, QueuedBytesMaxWhenShort = 256 << 10;
    /// <summary>About this size answers are cut into pieces: a piece is no larger, but for its last result.</summary>
    public const int PieceBytesMax = 64 << 10;
    /// <summary>Held answers are written at this size, so that the client reads while more are produced.</summary>
    private const int HeldBytesMax = 16 << 10;
    private readonly Lock _lock = new();
    // Guarded by _lock.
    private readonly Queue<ResultBuffer> _queue = [];
    /// <summary>The piece in <see cref="_queue"/> to which the results of writes are added, if there is one.</summary>
    private ResultBuffer? _writeResults;
    private bool _pumping;
    private bool _isHolding;
    private int _open;
    private bool _failed;
    /// <summary>
    /// Of answers in <see cref="_queue"/>, and <see cref="PieceBytesMax"/> for each that is being made.
    /// </summary>
    private int _queuedBytes;
    private TaskCompletionSource? _drained;
    private TaskCompletionSource? _room;
    // Touched by the pump only.
    private readonly RawResponse _response = new();

    /// <summary>Whether the client has opened the session for a bulk load.</summary>
    public bool IsBulk { get; init; }

    /// <summary>A node that is short of memory lets fewer answers wait.</summary>
    public MemoryPressure? Memory { get; init; }

    /// <summary>The session's user and client.</summary>
    public CallOrigin Origin { get; init; }

    /// <summary>Whether answers may be made: the client takes those that are there.</summary>
    public bool HasRoom => Volatile.Read(ref _queuedBytes)
        < (Memory?.Level >= MemoryLevel.NearlyFull ? QueuedBytesMaxWhenShort : QueuedBytesMax);

    /// <summary>Completes when there was room; others may have taken it since.</summary>
    /// <exception cref="OperationCanceledException">The caller gave up.</exception>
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
    /// Keeps room for a piece that is about to be made, which may take long if it is read from the disk. False: there
    /// is none now.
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

    /// <summary>Gives back what <see cref="TryReserve"/> kept: the piece comes now, or not at all.</summary>
    public void EndReservation()
    {
        lock (_lock)
        {
            _queuedBytes -= PieceBytesMax;
            if (HasRoom) GiveRoom();
        }
    }

    /// <summary>An answer will come: <see cref="DrainedAsync"/> waits for it.</summary>
    public void Opened()
    {
        lock (_lock) _open++;
    }

    /// <summary>
    /// Adds the answer of one <see cref="Opened"/> to the results of other batches of writes. Call <see cref="Flush"/>
    /// afterwards, because this starts no write.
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
                // What a transaction has read may be as large as a client's limit of a message, so it goes alone.
                if (_writeResults is null || _writeResults.Length + (results[i].Response?.Length ?? 0) >= PieceBytesMax)
                    _queue.Enqueue(_writeResults = new ResultBuffer(WriteResultsBytes));
                var before = _writeResults.Length;
                _writeResults.Command(ids[i], kinds[i], results[i]);
                bytes += _writeResults.Length - before;
            }
            _queuedBytes += bytes;
        }
        answered?.Invoke(bytes);
    }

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
    /// A part of the answer of one <see cref="Opened"/>, whose last part comes by <see cref="PostAndWrite"/>.
    /// </summary>
    public void PostPart(ResultBuffer piece)
    {
        Opened();
        Answer(piece, PumpOn.ThreadPool);
    }

    /// <summary>The answer of one <see cref="Opened"/>, from a thread that may write to the socket itself.</summary>
    public void PostAndWrite(ResultBuffer piece) => Answer(piece, PumpOn.ThisThread);

    /// <summary>
    /// Until the scope ends, <see cref="PostAndWrite"/> does not start a write for small answers. The gets of one
    /// request then usually share a message, which wakes the client only once.
    /// </summary>
    public HoldScope Hold()
    {
        lock (_lock) _isHolding = true;
        return new HoldScope(this);
    }

    /// <summary>Writes the held answers. Call it before slow work, which must not delay them.</summary>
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

    /// <summary>The answer of one <see cref="Opened"/>: the same error for all these operations.</summary>
    public void Refuse(ReadOnlySpan<ulong> ids, NodeError error)
    {
        var buffer = new ResultBuffer(256);
        foreach (var id in ids)
        {
            if (buffer.Length >= PieceBytesMax)
            {
                Opened();
                Enqueue(buffer, PumpOn.ThreadPool);
                buffer = new ResultBuffer(PieceBytesMax);
            }

            buffer.Error(id, error);
        }

        Enqueue(buffer, PumpOn.ThreadPool);
    }

    /// <summary>Completes when every opened answer was written, or the stream broke.</summary>
    public Task DrainedAsync()
    {
        lock (_lock)
        {
            if (_failed || (_open == 0 && !_pumping && _queue.Count == 0)) return Task.CompletedTask;
            _drained ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            return _drained.Task;
        }
    }

    public readonly ref struct HoldScope(SessionOutput output)
    {
        public void Dispose() => output.EndHold();
    }

    private enum PumpOn { ThreadPool, ThisThread }

    private void Answer(ResultBuffer piece, PumpOn where)
    {
        answered?.Invoke(piece.Length);
        Enqueue(piece, where);
    }

    private void Enqueue(ResultBuffer piece, PumpOn where)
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
            if (_pumping || (_isHolding && where == PumpOn.ThisThread && _queuedBytes < HeldBytesMax)) return;
            _pumping = true;
        }

        if (where == PumpOn.ThisThread) _ = PumpAsync();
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
        catch (Exception e) when (e is RpcException or OperationCanceledException or IOException
            or InvalidOperationException or ObjectDisposedException)
        {
            // The client has gone: it learns the outcome of what it sent by retrying under its write ids.
            lock (_lock)
            {
                (_failed, _pumping, _writeResults) = (true, false, null);
                while (_queue.TryDequeue(out var piece))
                {
                    _queuedBytes -= piece.Length;
                    piece.Release();
                }

                _drained?.TrySetResult();
                GiveRoom();
            }
        }
    }

    private bool Take()
    {
        lock (_lock)
        {
            var bytes = 0;
            while (_response.Pieces.Count < PiecesPerMessageMax && _queue.TryPeek(out var piece)
                && (bytes == 0 || bytes + piece.Length <= MessageBytesMax))
            {
                _response.Pieces.Add(_queue.Dequeue());
                bytes += piece.Length;
                if (piece == _writeResults) _writeResults = null;
            }

            _queuedBytes -= bytes;
            if (HasRoom) GiveRoom();
            if (_response.Pieces.Count > 0) return true;
            _pumping = false;
            if (_open == 0) _drained?.TrySetResult();
            return false;
        }
    }

    /// <summary>Under the lock.</summary>
    private void GiveRoom()
    {
        _room?.TrySetResult();
        _room = null;
    }
}
