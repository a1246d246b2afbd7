using System.Diagnostics;
using System.Net.Sockets;
using System.Threading.Channels;

namespace KvStore.Jepsen.Network;

/// <summary>
/// Reads ahead from a socket, and returns each chunk after the delay of a <see cref="InterRegionPath"/>.
/// </summary>
internal sealed class DelayedSocketReader
{
    private const int PieceBytes = 64 << 10, PiecesMax = 512;

    /// <summary>
    /// The maximum time that data may queue for bandwidth. When the queue is longer, reading pauses, which slows the
    /// sender down as a router with a full buffer would.
    /// </summary>
    private static readonly TimeSpan QueueMax = TimeSpan.FromMilliseconds(20);

    private readonly Channel<(byte[] Bytes, TimeSpan Arrives)> _pieces =
        Channel.CreateBounded<(byte[], TimeSpan)>(PiecesMax);

    /// <summary>Starts to read. Reading stops at the end of the stream, after a failure, or when cancelled.</summary>
    public DelayedSocketReader(Socket from, InterRegionPath path, CancellationToken end) =>
        _ = ReadAsync(from, path, end);

    private static TimeSpan Now => Stopwatch.GetElapsedTime(0);

    /// <summary>Returns the next chunk, or an empty chunk at the end of the stream. Rethrows socket errors.</summary>
    public async ValueTask<ReadOnlyMemory<byte>> NextAsync(CancellationToken end)
    {
        await _pieces.Reader.WaitToReadAsync(end);
        var (bytes, arrives) = await _pieces.Reader.ReadAsync(end);
        await WaitUntilAsync(arrives, end);
        return bytes;
    }

    private static Task WaitUntilAsync(TimeSpan time, CancellationToken end) =>
        time - Now is { Ticks: > 0 } left ? Task.Delay(left, end) : Task.CompletedTask;

    private async Task ReadAsync(Socket from, InterRegionPath path, CancellationToken end)
    {
        var buffer = new byte[PieceBytes];
        try
        {
            for (var read = -1; read != 0;)
            {
                read = await from.ReceiveAsync(buffer, end);
                var (left, arrives) = path.Send(read, Now);
                await _pieces.Writer.WriteAsync((buffer[..read], arrives), end);
                await WaitUntilAsync(left - QueueMax, end);
            }
        }
        catch (Exception e) when (e is SocketException or OperationCanceledException or ObjectDisposedException)
        {
            _pieces.Writer.Complete(e);
        }
    }
}
