using Google.Protobuf;
using KvStore.StateMachine.Placement;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.HandOffs;

/// <summary>A hand-off as its source group has applied it. Immutable.</summary>
/// <param name="HandOff">As it was begun. Only the cluster map knows the outcome.</param>
/// <param name="Phase">How far the source is.</param>
/// <param name="Store">The source range, or the lower one of a merge.</param>
internal sealed record OutgoingHandOff(HandOff HandOff, SourcePhase Phase, RangeReader Store)
{
    /// <summary>The serialized ClosedRangeState. It is empty before Close and in a merge.</summary>
    public ByteString ClosedState { get; init; } = ByteString.Empty;

    /// <summary>A recovery or a restore has compacted the range, so the copy may have missed deletions.</summary>
    public bool IsInterrupted { get; init; }
}
