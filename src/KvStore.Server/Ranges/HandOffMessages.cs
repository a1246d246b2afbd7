using Google.Protobuf;
using KvStore.Node.HandOffs;
using KvStore.Protocol.V1;
using KvStore.StateMachine.Placement;

namespace KvStore.Server.Ranges;

/// <summary>Converts hand-offs (splits, moves and merges of ranges) to kvstore.v1 messages.</summary>
internal static class HandOffMessages
{
    /// <summary>
    /// Returns the status of a split, move or merge. The progress of the copy is included only on the source group's
    /// leader, because no other node knows it.
    /// </summary>
    public static HandOffStatus ToProto(HandOff handOff, CopyProgress? copy)
    {
        var progress = copy ?? default;
        return new HandOffStatus
        {
            HandOffId = handOff.Id, SourceGroup = handOff.SourceGroup.Value, TargetGroup = handOff.TargetGroup.Value,
            Kind = handOff.IsMerge ? HandOffKind.Merge : handOff.Kept is null ? HandOffKind.Move : HandOffKind.Split,
            Stage = handOff.Phase switch
            {
                HandOffPhase.Committed => HandOffStage.Committed,
                HandOffPhase.Aborted => HandOffStage.Aborted,
                _ => progress.IsClosed ? HandOffStage.Closed : HandOffStage.Copying,
            },
            BytesCopied = (ulong)progress.BytesCopied, BytesTotal = (ulong)progress.BytesTotal, Reason = handOff.Reason,
            AbortReason = handOff.AbortReason,
            SplitKey = ResultsOf(handOff) is [_, var upper] ? ByteString.CopyFrom(upper.Start.Span) : ByteString.Empty,
        };
    }

    /// <summary>Returns the ranges that exist after the split, move or merge commits, in key order.</summary>
    public static StateMachine.Placement.RangeDescriptor[] ResultsOf(HandOff handOff) =>
        handOff.Kept is not { } kept ? [handOff.Moved]
        : HandOffRules.Precedes(kept, handOff.Moved) ? [kept, handOff.Moved] : [handOff.Moved, kept];
}
