using KvStore.Node.Time;
using KvStore.Protocol.Platform;
using KvStore.Raft;

namespace KvStore.Server.Time;

/// <summary>The time of a real node, which keeps advancing while the process or the machine is suspended.</summary>
internal sealed class BootTimeSource : ITimeSource
{
    public MonotonicTime Now => new(BootClock.Nanoseconds());
}
