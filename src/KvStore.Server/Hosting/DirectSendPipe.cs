using System.Buffers;
using System.IO.Pipelines;
using System.Net.Sockets;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http.Features;

namespace KvStore.Server.Hosting;

/// <summary>
/// Wraps a connection's transport, so that a flush sends a small response on the calling thread. Kestrel's own pipe
/// hands every flush to the thread pool, which wakes another thread (docs/internals/decisions/threads.md).
/// </summary>
/// <remarks>
/// It never waits and handles no errors. The first bytes that exceed the buffer, or that the socket does not accept at
/// once, go to Kestrel's pipe. All later bytes follow them there, which preserves their order.
/// </remarks>
internal sealed class DirectSendPipe(IDuplexPipe transport, Socket socket) : PipeWriter, IDuplexPipe
{
    internal const int BufferBytes = 16 << 10;

    private readonly PipeWriter _pipe = transport.Output;

    /// <summary>Holds the bytes that were written since the last flush. An idle connection has no buffer.</summary>
    private byte[]? _buffer;
    private int _written;
    private bool _usesPipe;

    public PipeReader Input => transport.Input;

    public PipeWriter Output => this;

    public override bool CanGetUnflushedBytes => _pipe.CanGetUnflushedBytes;

    public override long UnflushedBytes => _written + _pipe.UnflushedBytes;

    /// <summary>The first middleware of a listener. It must run before anything is written to the connection.</summary>
    public static ConnectionDelegate Attach(ConnectionDelegate next) => async connection =>
    {
        var pipe = new DirectSendPipe(connection.Transport,
            connection.Features.GetRequiredFeature<IConnectionSocketFeature>().Socket);
        connection.Transport = pipe;
        connection.Features.Set(pipe);
        try
        {
            await next(connection).ConfigureAwait(false);
        }
        finally
        {
            // Kestrel sends the unflushed bytes of its own pipe when it closes the connection.
            pipe.SwitchToPipe();
        }
    };

    /// <summary>Leaves all unsent and future bytes to Kestrel's pipe. No write may be in progress.</summary>
    public void SwitchToPipe()
    {
        _usesPipe = true;
        ReleaseBuffer(sent: 0);
    }

    public override Memory<byte> GetMemory(int sizeHint = 0)
    {
        if (Math.Max(sizeHint, 1) > BufferBytes - _written) SwitchToPipe();
        if (_usesPipe) return _pipe.GetMemory(sizeHint);
        _buffer ??= ArrayPool<byte>.Shared.Rent(BufferBytes);
        return _buffer.AsMemory(_written..BufferBytes);
    }

    public override Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

    public override void Advance(int bytes)
    {
        if (_buffer is null) _pipe.Advance(bytes);
        else _written += bytes;
    }

    public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
    {
        var sent = _written > 0 ? TrySend(_buffer.AsSpan(0, _written)) : 0;
        _usesPipe |= sent < _written;
        ReleaseBuffer(sent);
        return _usesPipe ? _pipe.FlushAsync(cancellationToken) : default;
    }

    public override void CancelPendingFlush() => _pipe.CancelPendingFlush();

    public override void Complete(Exception? exception = null)
    {
        SwitchToPipe();
        _pipe.Complete(exception);
    }

    /// <summary>Returns the number of bytes sent. Kestrel meets any error again when it sends the rest.</summary>
    private int TrySend(ReadOnlySpan<byte> bytes)
    {
        try
        {
            // This affects only synchronous calls, and Kestrel makes none.
            if (socket.Blocking) socket.Blocking = false;
            return socket.Send(bytes, SocketFlags.None, out _);
        }
        catch (Exception e) when (e is SocketException or ObjectDisposedException)
        {
            return 0;
        }
    }

    private void ReleaseBuffer(int sent)
    {
        if (_buffer is null) return;
        if (sent < _written) _pipe.Write(_buffer.AsSpan(sent.._written));
        ArrayPool<byte>.Shared.Return(_buffer);
        (_buffer, _written) = (null, 0);
    }
}
