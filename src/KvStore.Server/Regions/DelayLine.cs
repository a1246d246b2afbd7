using System.IO.Pipelines;
using System.Net.Sockets;
using System.Threading.Channels;
using KvStore.Raft;

namespace KvStore.Server.Regions;

/// <summary>
/// Carries one direction of a connection and delivers its bytes late, but in order. It keeps reading while earlier
/// bytes wait, so the delay does not limit throughput.
/// </summary>
/// <param name="from">The socket that is read.</param>
/// <param name="to">The socket that is written.</param>
/// <param name="clock">The clock that releases the bytes.</param>
/// <param name="nextDelay">Returns the delay of the bytes that have just been read.</param>
internal sealed class DelayLine(Socket from, Socket to, PreciseTimer clock, Func<TimeSpan> nextDelay)
{
    /// <summary>
    /// The maximum number of bytes that wait for delivery. It allows about 1 GB per second at a round trip of 60 ms.
    /// </summary>
    private const int InFlightBytesMax = 32 << 20;
    private const int SegmentBytes = 64 << 10;
    private const int ReadBytesMin = 4 << 10;

    private readonly Pipe _bytes = new(new PipeOptions(pauseWriterThreshold: InFlightBytesMax,
        resumeWriterThreshold: InFlightBytesMax - SegmentBytes, minimumSegmentSize: SegmentBytes,
        useSynchronizationContext: false));

    /// <summary>One item for each read, in the order of the bytes. The length 0 marks the end of the stream.</summary>
    private readonly Channel<(int Length, MonotonicTime Due)> _reads =
        Channel.CreateUnbounded<(int, MonotonicTime)>(
            new() { SingleReader = true, SingleWriter = true, AllowSynchronousContinuations = true });

    /// <summary>Completes when the end of the stream has been delivered, or the receiver has gone.</summary>
    public async Task RunAsync(CancellationToken cancellationToken)
    {
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var reading = ReadAsync(ended.Token);
        await DeliverAsync(ended.Token).ConfigureAwait(false);
        await ended.CancelAsync().ConfigureAwait(false);
        await reading.ConfigureAwait(false);
        await _bytes.Writer.CompleteAsync().ConfigureAwait(false);
        await _bytes.Reader.CompleteAsync().ConfigureAwait(false);
    }

    private async Task ReadAsync(CancellationToken cancellationToken)
    {
        try
        {
            while (await from.ReceiveAsync(_bytes.Writer.GetMemory(ReadBytesMin), cancellationToken)
                .ConfigureAwait(false) is > 0 and var length)
            {
                _bytes.Writer.Advance(length);
                // The flushed bytes are readable immediately. The returned task only waits for space in the buffer.
                var room = _bytes.Writer.FlushAsync(cancellationToken);
                _reads.Writer.TryWrite((length, clock.Now + nextDelay()));
                await room.ConfigureAwait(false);
            }
        }
        catch (Exception e) when (e is SocketException or OperationCanceledException)
        {
            // A reset reaches the receiver as the end of the stream, after the bytes that preceded it.
        }
        _reads.Writer.TryWrite((0, clock.Now + nextDelay()));
    }

    private async Task DeliverAsync(CancellationToken cancellationToken)
    {
        try
        {
            while (true)
            {
                var (length, due) = await _reads.Reader.ReadAsync(cancellationToken).ConfigureAwait(false);
                await clock.WaitUntilAsync(due).ConfigureAwait(false);
                if (length == 0) break;
                var waiting = await _bytes.Reader.ReadAsync(cancellationToken).ConfigureAwait(false);
                var bytes = waiting.Buffer.Slice(0, length);
                foreach (var segment in bytes) await to.SendAsync(segment, cancellationToken).ConfigureAwait(false);
                _bytes.Reader.AdvanceTo(bytes.End);
            }
            to.Shutdown(SocketShutdown.Send);
        }
        catch (Exception e) when (e is SocketException or OperationCanceledException)
        {
            // The receiver has disconnected. The DelayLine of the opposite direction reports that to the sender.
        }
    }
}
