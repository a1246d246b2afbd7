using KvStore.Node.HandOffs;
using KvStore.Raft;

namespace KvStore.Node.Measures;

/// <summary>The size and load of one range.</summary>
/// <param name="Keys">The number of keys.</param>
/// <param name="Bytes">The size of the keys and values.</param>
/// <param name="OperationsPerSecond">The leader's recent reads and writes, or null if they are not known.</param>
/// <param name="Leader">The node that leads the range's group, or none.</param>
/// <param name="Copy">The progress of the hand-off that the range is the source of, or null.</param>
public sealed record RangeReport(long Keys, long Bytes, double? OperationsPerSecond, NodeId Leader, CopyProgress? Copy);
