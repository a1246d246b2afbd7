using KvStore.Raft;

namespace KvStore.Node.Snapshots;

/// <summary>Limits the rate at which a node sends snapshots and moving ranges, together. Thread-safe.</summary>
/// <param name="bytesPerSecondMax">0: no limit.</param>
internal sealed class CopyPace(long bytesPerSecondMax)
{
    /// <summary>So much of a pause is made up for: a busy worker comes late.</summary>
    private static readonly TimeSpan Credit = TimeSpan.FromMilliseconds(100);

    private readonly Lock _lock = new();
    private long _next;

    /// <summary>When the next chunk may leave.</summary>
    public MonotonicTime Next => new(Volatile.Read(ref _next));

    public bool IsLimited => bytesPerSecondMax > 0;

    public bool Allows(MonotonicTime now) => !IsLimited || now >= Next;

    public void Sent(int bytes, MonotonicTime now)
    {
        if (!IsLimited) return;
        var duration = TimeSpan.FromSeconds((double)bytes / bytesPerSecondMax);
        lock (_lock) Volatile.Write(ref _next, ((now - Next > Credit ? now + -Credit : Next) + duration).Nanoseconds);
    }
}
