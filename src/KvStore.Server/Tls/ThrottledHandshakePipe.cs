using System.IO.Pipelines;

namespace KvStore.Server.Tls;

/// <summary>
/// Wraps the transport below a connection's TLS to limit concurrent handshakes. A handshake uses the CPU between two
/// reads, so a read that returns data acquires a slot of the <see cref="HandshakeLimit"/>, and a read that must wait
/// releases the slot. After <see cref="End"/>, reads pass straight through.
/// </summary>
internal sealed class ThrottledHandshakePipe(HandshakeLimit limit, IDuplexPipe transport, Action abort)
    : PipeReader, IDuplexPipe
{
    private readonly PipeReader _input = transport.Input;
    private bool _hasSlot;
    private bool _hasEnded;

    public PipeReader Input => this;

    public PipeWriter Output => transport.Output;

    /// <summary>Reads without acquiring a slot, because the connection may turn out to be plain text.</summary>
    public ValueTask<ReadResult> ReadFirstAsync(CancellationToken cancellationToken) =>
        limit.AwaitClientAsync(_input.ReadAsync(cancellationToken), abort);

    /// <summary>Marks the handshake as completed or failed. It may be called again.</summary>
    public void End()
    {
        _hasEnded = true;
        ReleaseSlot();
    }

    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default) =>
        _hasEnded ? _input.ReadAsync(cancellationToken) : ReadWithSlotAsync(cancellationToken);

    public override bool TryRead(out ReadResult result) => _input.TryRead(out result);

    public override void AdvanceTo(SequencePosition consumed) => _input.AdvanceTo(consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined) =>
        _input.AdvanceTo(consumed, examined);

    public override void CancelPendingRead() => _input.CancelPendingRead();

    public override void Complete(Exception? exception = null) => _input.Complete(exception);

    private async ValueTask<ReadResult> ReadWithSlotAsync(CancellationToken cancellationToken)
    {
        var reading = _input.ReadAsync(cancellationToken);
        if (!reading.IsCompleted) ReleaseSlot();
        var read = await limit.AwaitClientAsync(reading, abort).ConfigureAwait(false);
        if (_hasSlot) return read;
        await limit.AcquireSlotAsync(cancellationToken).ConfigureAwait(false);
        _hasSlot = true;
        return read;
    }

    private void ReleaseSlot()
    {
        if (_hasSlot) limit.ReleaseSlot();
        _hasSlot = false;
    }
}
