using KvStore.Jepsen.Disks;
using KvStore.Jepsen.Network;
using KvStore.Jepsen.Processes;

namespace KvStore.Jepsen.Nemeses;

/// <summary>
/// Injects one kind of fault. To add a nemesis, implement this interface and list it in <see cref="NemesisList"/>.
/// Several nemeses may run concurrently, and each injects one fault at a time.
/// </summary>
internal interface INemesis
{
    /// <summary>The name on the command line.</summary>
    string Name { get; }

    /// <summary>A one-line description for the help text.</summary>
    string Summary { get; }

    /// <summary>The reason why the nemesis cannot run on this machine, or null if it can.</summary>
    string? Unavailable =>
        NodeDisk.Unavailable(Disk) ?? (Wiring == NetworkMode.Packets ? PacketNetwork.Unavailable : null);

    /// <summary>The kind of disk that the nemesis requires.</summary>
    DiskKind Disk => DiskKind.Directory;

    /// <summary>
    /// The network setup that the nemesis requires. <see cref="NetworkMode.Direct"/> means that any setup works.
    /// </summary>
    NetworkMode Wiring => NetworkMode.Direct;

    /// <summary>Whether the nemesis needs spare nodes to which a group's replicas can move.</summary>
    bool MovesReplicas => false;

    /// <summary>Whether the cluster gets the default regions if the command line specifies none.</summary>
    bool NeedsRegions => false;

    /// <summary>Whether the nemesis still has a sequence of faults to complete, which extends the run.</summary>
    bool IsUnfinished => false;

    /// <summary>The longest pause between two faults.</summary>
    TimeSpan FaultIntervalMax => TimeSpan.FromSeconds(3);

    /// <summary>Returns each node's initial clock settings, or null to use the machine's clock.</summary>
    Func<int, NodeClock>? Clocks(Random random) => null;

    /// <summary>
    /// Injects one fault, waits, and reverts it. When the run is over, the wait is cut short, but the fault is still
    /// reverted.
    /// </summary>
    Task StrikeAsync(NemesisContext context);
}
