using KvStore.Raft;

namespace KvStore.Node.Snapshots;

/// <summary>Holds all RaftSnapshots that a node sends to a rate. Of the background worker.</summary>
/// <param name="bytesPerSecondMax">0: no limit.</param>
internal sealed class CopyPace(long bytesPerSecondMax)
{
    /// <summary>So much of a pause is made up for: a busy worker comes late.</summary>
    private static readonly TimeSpan Credit = TimeSpan.FromMilliseconds(100);

    /// <summary>When the next chunk may leave.</summary>
    public MonotonicTime Next { get; private set; }

    public bool IsLimited => bytesPerSecondMax > 0;

    public bool Allows(MonotonicTime now) => !IsLimited || now >= Next;

    public void Sent(int bytes, MonotonicTime now)
    {
        if (!IsLimited) return;
        Next = (now - Next > Credit ? now + -Credit : Next) + TimeSpan.FromSeconds((double)bytes / bytesPerSecondMax);
    }
}
