using KvStore.Raft;

namespace KvStore.Node.Time;

/// <summary>A node's monotonic clock. It is CLOCK_BOOTTIME in production, and virtual time in the simulator.</summary>
public interface ITimeSource
{
    MonotonicTime Now { get; }
}
