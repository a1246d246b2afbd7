using Google.Protobuf;
using KvStore.StateMachine.Placement;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.HandOffs;

/// <summary>The state of a hand-off (a range split, move or merge) in its source group. Immutable.</summary>
/// <param name="HandOff">The hand-off as it was when it began. Only the cluster map has the outcome.</param>
/// <param name="Phase">The progress of the source group.</param>
/// <param name="Store">The store of the source range. In a merge, this is the lower range.</param>
internal sealed record OutgoingHandOff(HandOff HandOff, SourcePhase Phase, RangeReader Store)
{
    /// <summary>The serialized ClosedRangeState. It is empty before Close and in a merge.</summary>
    public ByteString ClosedState { get; init; } = ByteString.Empty;

    /// <summary>
    /// Whether a recovery or a restore has compacted the range during the copy. The copy may then have missed
    /// deletions.
    /// </summary>
    public bool IsInterrupted { get; init; }
}
