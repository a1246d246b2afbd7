using KvStore.Node.Time;
using KvStore.Raft;
using KvStore.Server.Time;

namespace KvStore.Server.Tests.EndToEnd.LongRunning;

/// <summary>The monotonic clock and the wall clock of nodes. Both run normally, and a test moves them ahead.</summary>
internal sealed class AgeingClock : TimeProvider, ITimeSource
{
    private readonly BootTimeSource _boot = new();
    private long _aheadTicks;

    public MonotonicTime Now => _boot.Now + Ahead;

    private TimeSpan Ahead => TimeSpan.FromTicks(Volatile.Read(ref _aheadTicks));

    public override DateTimeOffset GetUtcNow() => System.GetUtcNow() + Ahead;

    public void Advance(TimeSpan time) => Interlocked.Add(ref _aheadTicks, time.Ticks);
}
