using Google.Protobuf;
using KvStore.Node.Peer;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.Storage.Engine;

namespace KvStore.Node.SnapshotReads;

/// <summary>Builds the messages that name the keys of a range in a call between nodes.</summary>
internal static class SnapshotMessages
{
    public static Route RouteOf(RangeDescriptor range) => new() { RangeId = range.Id.Value, Epoch = range.Epoch };

    public static CheckedInterval IntervalOf(KeyBounds keys) => new()
    {
        Start = UnsafeByteOperations.UnsafeWrap(keys.Start), End = UnsafeByteOperations.UnsafeWrap(keys.End),
    };

    public static GroupQuery CheckOf(RangeSnapshotIntervals part) =>
        new() { Route = RouteOf(part.Range), Intervals = { part.Intervals.Select(IntervalOf) } };
}
