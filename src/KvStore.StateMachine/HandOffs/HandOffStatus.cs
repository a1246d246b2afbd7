using KvStore.StateMachine.Placement;

namespace KvStore.StateMachine.HandOffs;

/// <summary>
/// The hand-offs (range splits, moves and merges) of one group, as of the last applied command. Immutable.
/// </summary>
/// <param name="LastEnded">The id of the newest hand-off whose outcome the group has applied.</param>
/// <param name="Outgoing">The hand-off that the group is the source of, or null.</param>
/// <param name="Incoming">The hand-off whose records the group is receiving, or null.</param>
internal sealed record HandOffStatus(ulong LastEnded, OutgoingHandOff? Outgoing, HandOff? Incoming)
{
    public static readonly HandOffStatus None = new(0, null, null);
}
