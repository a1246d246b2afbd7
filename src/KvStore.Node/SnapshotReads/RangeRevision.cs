using KvStore.StateMachine.Placement;
using KvStore.Storage.Engine;

namespace KvStore.Node.SnapshotReads;

/// <summary>The revision at which a snapshot reads one range.</summary>
internal readonly record struct RangeRevision(RangeDescriptor Range, Revision Revision);
