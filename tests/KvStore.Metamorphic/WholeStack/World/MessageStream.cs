using System.Threading.Channels;
using Grpc.Core;

namespace KvStore.Metamorphic.WholeStack.World;

/// <summary>One direction of a call. The sender writes to it, and the receiver reads what has been delivered.</summary>
/// <param name="send">Carries a message to the receiver. Null ends the stream.</param>
/// <param name="readCancelled">Runs when the token of a read is cancelled.</param>
internal sealed class MessageStream(Action<byte[]?> send, Action readCancelled)
    : IAsyncStreamReader<byte[]>, IClientStreamWriter<byte[]>, IServerStreamWriter<byte[]>
{
    private readonly Channel<byte[]> _delivered = Channel.CreateUnbounded<byte[]>();

    public byte[] Current { get; private set; } = [];

    public WriteOptions? WriteOptions { get; set; }

    /// <summary>The exception with which writes fail, once the sender knows that the call has ended.</summary>
    public Exception? WriteFailure { get; set; }

    public void Deliver(byte[]? message)
    {
        if (message is null) End(null);
        else _delivered.Writer.TryWrite(message);
    }

    public void End(Exception? failure) => _delivered.Writer.TryComplete(failure);

    public async Task<bool> MoveNext(CancellationToken cancellationToken)
    {
        using var registration = cancellationToken.Register(readCancelled);
        if (!await _delivered.Reader.WaitToReadAsync(CancellationToken.None)) return false;
        Current = await _delivered.Reader.ReadAsync(CancellationToken.None);
        return true;
    }

    public Task WriteAsync(byte[] message) => WriteAsync(message, CancellationToken.None);

    public Task WriteAsync(byte[] message, CancellationToken cancellationToken)
    {
        if (WriteFailure is not null) return Task.FromException(WriteFailure);
        send(message);
        return Task.CompletedTask;
    }

    public Task CompleteAsync()
    {
        send(null);
        return Task.CompletedTask;
    }
}
