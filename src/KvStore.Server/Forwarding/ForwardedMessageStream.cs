using System.Buffers.Binary;
using KvStore.Server.Memory;
using KvStore.Server.Requests;
using KvStore.StateMachine.Transactions;

namespace KvStore.Server.Forwarding;

/// <summary>
/// Wraps the body of a gRPC response from another node. After reading the header of each message, it waits until memory
/// for that message is reserved.
/// </summary>
internal sealed class ForwardedMessageStream(Stream body, Reservation memory) : Stream
{
    private const int HeaderBytes = 5;
    /// <summary>
    /// The largest possible result of a write. A message up to this size is never refused as too large, because the
    /// write has already taken effect.
    /// </summary>
    private const long WriteResultBytesMax = TransactionLimits.EtcdResponseBytesMax + (1 << 20);
    /// <summary>
    /// From this size on, a message is relayed only after a check that the node has memory to copy it. Such a message
    /// may need more than the memory that a node keeps free when it is at its limit.
    /// </summary>
    private const long LargeBytes = 8 << 20;
    /// <summary>
    /// A message is received into a pooled buffer of up to twice its size, and is then parsed and serialized again.
    /// </summary>
    private const int PeakCopies = 4;

    private readonly byte[] _header = new byte[HeaderBytes];
    private int _headerRead;
    private long _messageLeft;

    private uint MessageBytes => BinaryPrimitives.ReadUInt32BigEndian(_header.AsSpan(1));

    public override bool CanRead => true;

    public override bool CanSeek => false;

    public override bool CanWrite => false;

    public override long Length => throw new NotSupportedException();

    public override long Position { get => Length; set => throw new NotSupportedException(); }

    public override async ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default)
    {
        var left = _messageLeft > 0 ? _messageLeft : HeaderBytes - _headerRead;
        var count = await body.ReadAsync(buffer[..(int)Math.Min(buffer.Length, left)], cancellationToken)
            .ConfigureAwait(false);
        if (_messageLeft > 0)
        {
            _messageLeft -= count;
            // The gRPC client parses the message as soon as it is complete.
            if (_messageLeft == 0)
                await memory.Call.WaitForTurnAsync(MessageBytes, cancellationToken).ConfigureAwait(false);
            return count;
        }
        buffer.Span[..count].CopyTo(_header.AsSpan(_headerRead));
        _headerRead += count;
        if (_headerRead < HeaderBytes) return count;
        (_headerRead, _messageLeft) = (0, MessageBytes);
        if (memory.Call.Budget?.ResponseBytesMax / memory.Copies is { } max
            && _messageLeft > Math.Max(max, WriteResultBytesMax))
            throw Errors.ToRpc(ResponseSizeTracker.TooLarge(max));
        // The gRPC client reads the message into a buffer of its own, which is a further copy.
        await memory.HoldAsync(_messageLeft + _messageLeft / memory.Copies, cancellationToken).ConfigureAwait(false);
        if (_messageLeft >= LargeBytes && memory.Call.Budget?.Pressure is { } pressure
            && !pressure.HasRoomToCopy(PeakCopies * _messageLeft))
            throw Errors.ToRpc(pressure.Error($"it cannot relay a response of {_messageLeft >> 20} MiB from another "
                + "node; send the request to the leader, or raise the memory limit") with { OutcomeUnknown = true });
        return count;
    }

    public override Task<int> ReadAsync(byte[] buffer, int offset, int count, CancellationToken cancellationToken) =>
        ReadAsync(buffer.AsMemory(offset, count), cancellationToken).AsTask();

    public override int Read(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    public override void Flush() => body.Flush();

    protected override void Dispose(bool disposing)
    {
        if (disposing) body.Dispose();
        base.Dispose(disposing);
    }
}
