using KvStore.Node.Disk;
using KvStore.Node.Transport;
using KvStore.Raft;

namespace KvStore.Node.Consensus;

/// <summary>
/// The output that one loop iteration collects from all its replicas: one frame per node and one submission to the WAL
/// writer.
/// </summary>
internal sealed class LoopIteration(OutgoingFrames frames)
{
    public OutgoingFrames Frames { get; } = frames;

    public required WalSubmission Wal { get; set; }

    /// <summary>The current time, which is read once per iteration.</summary>
    public MonotonicTime Now { get; set; }

    /// <summary>
    /// The replicas whose output must be collected again at <see cref="ResumeAt"/>, even without new input.
    /// </summary>
    public List<ReplicaDriver> Resuming { get; } = [];

    /// <summary>
    /// When to collect output again from the replicas in <see cref="Resuming"/>. It has no meaning while that list is
    /// empty.
    /// </summary>
    public MonotonicTime ResumeAt { get; private set; }

    public void Resume(ReplicaDriver driver, MonotonicTime? at)
    {
        if (at is not { } time) return;
        if (Resuming.Count == 0 || time < ResumeAt) ResumeAt = time;
        if (!Resuming.Contains(driver)) Resuming.Add(driver);
    }
}
