namespace KvStore.Client;

/// <summary>The size and load of one group, as automatic balancing sees them.</summary>
/// <param name="Group">The group's id.</param>
/// <param name="Bytes">The size of the keys and values in one replica.</param>
/// <param name="ShareBytes">The size that the group would have if all nodes held the same amount of data.</param>
/// <param name="OperationsPerSecond">The recent rate of reads and writes at the group's leader.</param>
public sealed record KvGroupBalance(ulong Group, long Bytes, long ShareBytes, double OperationsPerSecond)
{
    /// <summary>
    /// The utilization of the leader's CPUs or of the group's apply thread, whichever is higher, from 0 to 1. It is 0
    /// for a group without ranges.
    /// </summary>
    public double Utilization { get; init; }
}
