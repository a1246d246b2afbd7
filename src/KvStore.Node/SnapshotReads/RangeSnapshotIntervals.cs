using KvStore.StateMachine.Placement;
using KvStore.Storage.Engine;

namespace KvStore.Node.SnapshotReads;

/// <summary>The intervals of a snapshot that lie in one range. There is at least one.</summary>
internal sealed record RangeSnapshotIntervals(RangeDescriptor Range, IReadOnlyList<KeyBounds> Intervals);
