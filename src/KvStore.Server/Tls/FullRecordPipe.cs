using System.IO.Pipelines;

namespace KvStore.Server.Tls;

/// <summary>
/// Wraps the transport above a connection's TLS, so that large responses are sent in records of the maximum size.
/// Kestrel encrypts and flushes each of its output buffers separately, and by default they have only 4 KiB. A flush
/// returns the buffers to their pool, so an idle connection holds none.
/// </summary>
internal sealed class FullRecordPipe(IDuplexPipe transport) : PipeWriter, IDuplexPipe
{
    /// <summary>The most data that one TLS record can hold (RFC 8446, 5.1).</summary>
    private const int RecordBytes = 16 << 10;

    private readonly PipeWriter _output = transport.Output;
    /// <summary>The unused bytes of the current buffer.</summary>
    private int _free;

    public PipeReader Input => transport.Input;

    public PipeWriter Output => this;

    public override bool CanGetUnflushedBytes => _output.CanGetUnflushedBytes;

    public override long UnflushedBytes => _output.UnflushedBytes;

    public override Memory<byte> GetMemory(int sizeHint = 0)
    {
        var fits = _free > 0 && _free >= sizeHint;
        var memory = _output.GetMemory(fits ? sizeHint : Math.Max(sizeHint, RecordBytes));
        _free = memory.Length;
        return memory;
    }

    public override Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

    public override void Advance(int bytes)
    {
        _output.Advance(bytes);
        _free -= bytes;
    }

    public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default)
    {
        _free = 0;
        return _output.FlushAsync(cancellationToken);
    }

    public override void CancelPendingFlush() => _output.CancelPendingFlush();

    public override void Complete(Exception? exception = null) => _output.Complete(exception);

    public override ValueTask CompleteAsync(Exception? exception = null) => _output.CompleteAsync(exception);
}
