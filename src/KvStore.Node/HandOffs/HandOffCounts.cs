using KvStore.Node.Measures;
using KvStore.StateMachine.Placement;

namespace KvStore.Node.HandOffs;

/// <summary>Counters of the hand-offs that one node has driven. Thread-safe.</summary>
internal sealed class HandOffCounts
{
    private long _committed;
    private long _aborted;
    private long _bytesCopied;

    public long Committed => Interlocked.Read(ref _committed);

    public long Aborted => Interlocked.Read(ref _aborted);

    public long BytesCopied => Interlocked.Read(ref _bytesCopied);

    /// <summary>
    /// How long each hand-off paused its range: the time from proposing the Close step until all keys of the range were
    /// served again.
    /// </summary>
    public DurationHistogram Pauses { get; } = new();

    public void CountEnd(HandOffPhase outcome) =>
        Interlocked.Increment(ref outcome == HandOffPhase.Committed ? ref _committed : ref _aborted);

    public void CountCopy(long bytes) => Interlocked.Add(ref _bytesCopied, bytes);
}
