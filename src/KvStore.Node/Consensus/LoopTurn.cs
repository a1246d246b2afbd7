using KvStore.Node.Disk;
using KvStore.Node.Transport;
using KvStore.Raft;

namespace KvStore.Node.Consensus;

/// <summary>
/// The output that one loop iteration collects from all its replicas: one frame per node and one submission to the WAL
/// writer.
/// </summary>
internal sealed class LoopTurn(OutgoingFrames frames)
{
    public OutgoingFrames Frames { get; } = frames;

    public required WalSubmission Wal { get; set; }

    /// <summary>The time that the whole iteration uses.</summary>
    public MonotonicTime Now { get; set; }
}
