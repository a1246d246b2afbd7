using KvStore.Node.HandOffs;
using KvStore.Node.Measures;
using KvStore.Raft;

namespace KvStore.Node.Reports;

/// <summary>The size and load of one range.</summary>
/// <param name="Keys">The number of keys.</param>
/// <param name="Bytes">The size of the keys and values.</param>
/// <param name="OperationsPerSecond">The leader's recent reads and writes, or null if they are not known.</param>
/// <param name="Leader">The node that leads the range's group, or none.</param>
/// <param name="Copy">The progress of copying the range to another group, or null if it is not being copied.</param>
public sealed record RangeReport(long Keys, long Bytes, double? OperationsPerSecond, NodeId Leader, CopyProgress? Copy)
{
    /// <summary>False if the leader did not answer, and the sizes are those of another replica.</summary>
    internal bool IsFromLeader { get; init; }

    /// <summary>The utilization of the leader's CPUs or of the group's apply thread, whichever is higher.</summary>
    internal double Utilization { get; init; }

    /// <summary>Whether <see cref="Utilization"/> is that of the apply thread.</summary>
    internal bool IsApplyBound { get; init; }

    /// <summary>The operations per second that are reads.</summary>
    internal double ReadsPerSecond { get; init; }

    /// <summary>The operations per second that are parts of transactions across groups.</summary>
    internal double PartsPerSecond { get; init; }

    internal ulong Revision { get; init; }

    /// <summary>Whether the range still has history, which a merge would have to drop.</summary>
    internal bool HasHistory { get; init; }

    /// <summary>Whether the leader has yet to sample the range's keys or enough of its requests.</summary>
    internal bool IsSampling { get; init; }

    /// <summary>The name of a continuous backup that cannot follow the range to another group, or null.</summary>
    internal string? BlockingBackup { get; init; }

    internal RangeDistribution Profile { get; init; } = RangeDistribution.Empty;
}
