using KvStore.Node.Transport;
using KvStore.Raft;
using KvStore.Shared.Transfers;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.HandOffs;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.HandOffs;

/// <summary>
/// Tracks the chunks of a range copy that were sent to the target group and are not yet acknowledged. Only the
/// <see cref="HandOffWorker"/> uses it.
/// </summary>
/// <remarks>
/// A chunk that is sent into an empty pipeline is retried until it is answered. A chunk that follows others is sent
/// only once, so a stalled target is not flooded with retransmissions. In every release, the target stores a chunk only
/// if it starts exactly at the target's current position, and always reports that position. A lost, duplicated or
/// reordered chunk therefore only restarts the pipeline at that position.
/// </remarks>
internal sealed class ChunkPipeline(HandOff handOff, HandOffStepSender steps, HandOffWorker worker,
    RoundTrips roundTrips)
{
    /// <summary>
    /// A chunk needs one round trip to the target group's leader, and another from that leader to a quorum.
    /// </summary>
    private const int RoundTripsPerChunk = 2;

    private static readonly TimeSpan FollowingChunkTimeout = TimeSpan.FromMilliseconds(500);

    /// <summary>
    /// The time that the target may take to replicate and apply a chunk without counting as slow. The source treats
    /// this time like network latency, and keeps reading and sending further chunks during it.
    /// </summary>
    private static readonly TimeSpan StoreTime = TimeSpan.FromMilliseconds(10);

    private readonly TransferWindow _window = new(piecesMin: 1);
    private readonly Queue<(InFlightPiece Flight, RecordPosition End, Task<Answer?> Answer)> _chunks = new();

    private sealed record Answer(HandOffProgress Progress, LogIndex Index, TimeSpan Latency);

    /// <summary>The position after the newest chunk, or null if the pipeline is empty.</summary>
    public RecordPosition? End { get; private set; }

    /// <summary>False if the window is full, or if an answer is waiting to be taken.</summary>
    public bool HasRoom => _window.HasRoom && !(_chunks.TryPeek(out var oldest) && oldest.Answer.IsCompleted);

    /// <summary>The bytes that can be sent without waiting for an answer.</summary>
    public long Capacity => Math.Max(HandOffSteps.ChunkBytes, _window.Limit);

    public void Send(StageRecords chunk, int bytes, TimeSpan timeLimit)
    {
        _chunks.Enqueue((_window.Send(bytes), chunk.To, CallAsync(HandOffSteps.Stage(handOff, chunk), timeLimit)));
        End = chunk.To;
    }

    /// <summary>
    /// Waits for the answer to the oldest chunk. If the target reports a position other than the end of that chunk,
    /// this method also waits for all other chunks, which empties the pipeline.
    /// </summary>
    /// <returns>The bytes that have left the pipeline, and the target's last report if there was one.</returns>
    /// <exception cref="StepFailedException">The target has refused a repeated chunk or does not respond.</exception>
    public async Task<(long Bytes, (HandOffProgress Progress, LogIndex Index)? Report)> TakeAsync()
    {
        var (flight, end, pending) = _chunks.Dequeue();
        var (bytes, answer) = (flight.Bytes, await pending);
        if (answer is not null && answer.Progress.Position.Equals(end))
        {
            _window.Acknowledge(flight, answer.Latency, RoundTripsPerChunk * roundTrips.LongDistance + StoreTime);
        }
        else
        {
            while (_chunks.TryDequeue(out var later))
                (bytes, answer) = (bytes + later.Flight.Bytes, await later.Answer ?? answer);
            _window.Restart();
        }
        if (_chunks.Count == 0) End = null;
        return (bytes, answer is null ? null : (answer.Progress, answer.Index));
    }

    private async Task<Answer?> CallAsync(GroupCommand step, TimeSpan timeLimit)
    {
        var sentAt = worker.Now;
        (CommandResult Result, LogIndex Index)? answered = _chunks.Count == 0
            ? (await steps.RunAsync(handOff.TargetGroup, step, timeLimit), steps.LastIndex)
            : await steps.TryOnceAsync(handOff.TargetGroup, step,
                roundTrips.Stretch(FollowingChunkTimeout, RoundTripsPerChunk));
        return answered is var (result, index)
            ? new Answer(HandOffSteps.ProgressOf(result), index, worker.Now - sentAt) : null;
    }
}
