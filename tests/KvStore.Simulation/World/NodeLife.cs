using KvStore.Node.Time;
using KvStore.Raft;

namespace KvStore.Simulation.World;

/// <summary>
/// One run of a node's process, from start to exit. All its access to time, disk and network passes through this class.
/// The process can therefore be paused at any such point, and code that is still on the stack of a dead process has no
/// effect.
/// </summary>
internal sealed class NodeLife(VirtualNode node) : ITimeSource
{
    public VirtualNode Node => node;
    public bool HasEnded { get; private set; }

    public MonotonicTime Now
    {
        get
        {
            Yield(YieldPoint.Clock);
            var now = node.Clock.Now;
            // The process can also pause between reading the clock and acting on it.
            Yield(YieldPoint.Clock);
            return now;
        }
    }

    /// <summary>A point at which the process may be paused.</summary>
    /// <exception cref="LifeEndedException">The process has died, before or during the pause.</exception>
    public void Yield(YieldPoint point)
    {
        if (!HasEnded) node.Reached(point);
        if (HasEnded) throw new LifeEndedException();
    }

    public void End() => HasEnded = true;
}

/// <summary>The operation before which a process may be paused.</summary>
internal enum YieldPoint { Clock, Disk, Send }
