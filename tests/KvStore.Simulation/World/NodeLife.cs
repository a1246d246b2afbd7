using KvStore.Node.Time;
using KvStore.Raft;

namespace KvStore.Simulation.World;

/// <summary>
/// One run of a node's process, from start to exit. Every access of the process to the clock, the disk or the network
/// passes through this class, and is called a yield point. The simulator can pause the process at any yield point.
/// After the process has died, yield points throw, so code that is still on its stack has no effect.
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
