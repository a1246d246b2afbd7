using System.Buffers;
using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;

namespace KvStore.Bench.Suite.Overload;

/// <summary>A minimal HTTP/2 client for small unary calls, which reads only their trailers. Thread-safe.</summary>
/// <remarks>
/// The connection turns off the node's dynamic header table, and the node uses no Huffman coding, so the trailers
/// arrive as plain text.
/// </remarks>
internal sealed class Http2Connection : IDisposable
{
    private const int FrameHeaderBytes = 9, DefaultWindowBytes = 65_535, WindowBytes = 1 << 30;
    private const byte EndStream = 1, Acknowledgement = 1, EndHeaders = 4, CancelCode = 8;

    private readonly Socket _socket;
    private readonly Func<ReadOnlySpan<byte>, AttemptOutcome> _classify;
    /// <summary>Wakes the send loop, which then writes everything that has accumulated.</summary>
    private readonly Channel<bool> _wakeUps = Channel.CreateBounded<bool>(1);
    /// <summary>Guards all fields below.</summary>
    private readonly Lock _gate = new();
    private readonly Queue<Call> _unsent = [];
    private readonly Dictionary<int, Call> _sent = [];
    private ArrayBufferWriter<byte> _output = new();
    private Http2Request? _lastRequest;
    private long _sendWindow = DefaultWindowBytes;
    private int _nextStream = 1, _unacknowledgedBytes;
    private Exception? _failure;

    /// <param name="classify">Converts the trailers of a call to its outcome.</param>
    public Http2Connection(IPEndPoint node, Func<ReadOnlySpan<byte>, AttemptOutcome> classify)
    {
        _socket = LoadSocket.Create();
        _classify = classify;

        _output.Write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8);
        // SETTINGS_HEADER_TABLE_SIZE is 0.
        WriteFrame(FrameType.Settings, 0, 0, [0, 1, 0, 0, 0, 0]);
        WriteWindowUpdate(WindowBytes);
        _ = RunAsync(node);
    }

    private enum FrameType : byte
    {
        Data = 0, Headers = 1, Reset = 3, Settings = 4, Ping = 6, GoAway = 7, WindowUpdate = 8,
    }

    public bool IsOpen => Volatile.Read(ref _failure) is null;

    /// <summary>Returns the value of a header in a block of plain literals, or nothing if it is missing.</summary>
    public static ReadOnlySpan<byte> HeaderOf(ReadOnlySpan<byte> block, ReadOnlySpan<byte> name)
    {
        // The name's length distinguishes "grpc-status" from "grpc-status-details-bin".
        ReadOnlySpan<byte> literal = [(byte)name.Length, .. name];
        if (block.IndexOf(literal) is not (>= 0 and var start)) return [];

        var position = start + literal.Length;
        int length = block[position++];
        for (var (shift, continues) = (0, length == 0x7F); continues; shift += 7)
        {
            length += (block[position] & 0x7F) << shift;
            continues = block[position++] >= 0x80;
        }
        return block.Slice(position, length);
    }

    public async ValueTask<AttemptOutcome> CallAsync(Http2Request request, CancellationToken timeout)
    {
        var call = new Call(request);
        lock (_gate)
        {
            if (_failure is not null) throw _failure;
            _unsent.Enqueue(call);
        }
        _wakeUps.Writer.TryWrite(true);

        using var registration = timeout.UnsafeRegister(_ => Cancel(call), null);
        return await call.Task;
    }

    public void Dispose() => Fail(new IOException("The connection was closed."));

    private async Task RunAsync(IPEndPoint node)
    {
        await FailOnErrorAsync(_socket.ConnectAsync(node));
        if (IsOpen) await Task.WhenAll(FailOnErrorAsync(SendAsync()), FailOnErrorAsync(ReceiveAsync()));
    }

    private async Task FailOnErrorAsync(Task work)
    {
        try
        {
            await work;
        }
        catch (Exception e)
        {
            Fail(e);
        }
    }

    private void Fail(Exception cause)
    {
        Call[] calls;
        lock (_gate)
        {
            if (_failure is not null) return;
            _failure = cause;
            calls = [.. _unsent, .. _sent.Values];
        }

        _wakeUps.Writer.Complete();
        _socket.Dispose();
        foreach (var call in calls) call.TrySetException(cause);
    }

    private void Cancel(Call call)
    {
        lock (_gate)
        {
            call.IsCancelled = true;
            if (_sent.Remove(call.Stream)) WriteFrame(FrameType.Reset, 0, call.Stream, [0, 0, 0, CancelCode]);
        }
        _wakeUps.Writer.TryWrite(true);
        call.TrySetCanceled();
    }

    private async Task SendAsync()
    {
        var sending = new ArrayBufferWriter<byte>();
        await foreach (var _ in _wakeUps.Reader.ReadAllAsync())
        {
            lock (_gate)
            {
                while (_unsent.TryPeek(out var call) && call.Request.Body.Length <= _sendWindow)
                    if (!_unsent.Dequeue().IsCancelled) WriteCall(call);
                (sending, _output) = (_output, sending);
            }

            if (sending.WrittenCount > 0) await _socket.SendAsync(sending.WrittenMemory);
            sending.ResetWrittenCount();
        }
    }

    private async Task ReceiveAsync()
    {
        var buffer = new byte[64 << 10];
        for (var filled = 0; ;)
        {
            var count = await _socket.ReceiveAsync(buffer.AsMemory(filled));
            if (count == 0) throw new IOException("The node has closed the connection.");
            filled += count;

            var consumed = ReadFrames(buffer.AsSpan(0, filled));
            buffer.AsSpan(consumed..filled).CopyTo(buffer);
            filled -= consumed;
        }
    }

    /// <summary>Handles the complete frames, and returns their total size.</summary>
    private int ReadFrames(ReadOnlySpan<byte> input)
    {
        var rest = input;
        while (rest.Length >= FrameHeaderBytes)
        {
            var end = FrameHeaderBytes + (BinaryPrimitives.ReadInt32BigEndian(rest) >> 8);
            if (rest.Length < end) break;

            var (type, flags, stream) = ((FrameType)rest[3], rest[4], BinaryPrimitives.ReadInt32BigEndian(rest[5..]));
            var payload = rest[FrameHeaderBytes..end];
            if (type == FrameType.Reset) Take(stream)?.TrySetResult(new(Succeeded: 0, Unknown: 1));
            else if (type != FrameType.Headers) ReadControlFrame(type, flags, stream, payload);
            else if ((flags & EndStream) != 0 && _classify(payload) is var outcome) Take(stream)?.TrySetResult(outcome);
            rest = rest[end..];
        }
        return input.Length - rest.Length;
    }

    private void ReadControlFrame(FrameType type, byte flags, int stream, ReadOnlySpan<byte> payload)
    {
        lock (_gate)
        {
            switch (type)
            {
                case FrameType.Data when (_unacknowledgedBytes += payload.Length) >= WindowBytes / 2:
                    WriteWindowUpdate(_unacknowledgedBytes);
                    _unacknowledgedBytes = 0;
                    break;
                case FrameType.Settings when (flags & Acknowledgement) == 0:
                    WriteFrame(type, Acknowledgement, 0, []);
                    break;
                case FrameType.Ping when (flags & Acknowledgement) == 0:
                    WriteFrame(type, Acknowledgement, 0, payload);
                    break;
                case FrameType.WindowUpdate when stream == 0:
                    _sendWindow += BinaryPrimitives.ReadInt32BigEndian(payload);
                    break;
                case FrameType.GoAway:
                    throw new IOException("The node is closing the connection.");
                default:
                    return;
            }
        }
        _wakeUps.Writer.TryWrite(true);
    }

    private Call? Take(int stream)
    {
        lock (_gate) return _sent.Remove(stream, out var call) ? call : null;
    }

    private void WriteCall(Call call)
    {
        var request = call.Request;
        call.Stream = _nextStream;
        _nextStream += 2;
        _sent.Add(call.Stream, call);

        var headers = request == _lastRequest ? request.IndexedHeaders : request.LiteralHeaders;
        WriteFrame(FrameType.Headers, EndHeaders, call.Stream, headers);
        _lastRequest = request;

        WriteFrameHeader(FrameType.Data, EndStream, call.Stream, request.Body.Length);
        request.Body.WriteTo(_output);
        _sendWindow -= request.Body.Length;
    }

    private void WriteWindowUpdate(int bytes)
    {
        Span<byte> payload = stackalloc byte[sizeof(int)];
        BinaryPrimitives.WriteInt32BigEndian(payload, bytes);
        WriteFrame(FrameType.WindowUpdate, 0, 0, payload);
    }

    private void WriteFrame(FrameType type, byte flags, int stream, ReadOnlySpan<byte> payload)
    {
        WriteFrameHeader(type, flags, stream, payload.Length);
        _output.Write(payload);
    }

    private void WriteFrameHeader(FrameType type, byte flags, int stream, int length)
    {
        var header = _output.GetSpan(FrameHeaderBytes);
        BinaryPrimitives.WriteInt32BigEndian(header, (length << 8) | (byte)type);
        header[4] = flags;
        BinaryPrimitives.WriteInt32BigEndian(header[5..], stream);
        _output.Advance(FrameHeaderBytes);
    }

    private sealed class Call(Http2Request request) : TaskCompletionSource<AttemptOutcome>
    {
        public Http2Request Request => request;

        /// <summary>0 until the call is sent.</summary>
        public int Stream { get; set; }

        public bool IsCancelled { get; set; }
    }
}
