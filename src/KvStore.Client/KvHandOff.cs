using KvStore.Protocol.V1;

namespace KvStore.Client;

/// <summary>A split, move or merge of ranges.</summary>
/// <param name="Id">The id of the hand-off, which the nodes' logs also show.</param>
/// <param name="Kind">What happens to the range.</param>
/// <param name="SourceGroup">The group that owned the range at the beginning.</param>
/// <param name="TargetGroup">The group that receives the range or one of its parts.</param>
/// <param name="Stage">The current stage of the hand-off.</param>
public sealed record KvHandOff(ulong Id, KvHandOffKind Kind, ulong SourceGroup, ulong TargetGroup, KvHandOffStage Stage)
{
    /// <summary>The bytes that the source group's current leader has copied, including history.</summary>
    public long BytesCopied { get; init; }

    /// <summary>An estimate of the bytes to copy, or 0 if it is unknown.</summary>
    public long BytesTotal { get; init; }

    /// <summary>Why the hand-off was begun.</summary>
    public string Reason { get; init; } = "";

    /// <summary>Why the hand-off was aborted, or empty.</summary>
    public string AbortReason { get; init; } = "";

    internal static KvHandOff From(HandOffStatus status) =>
        new(status.HandOffId, (KvHandOffKind)status.Kind, status.SourceGroup, status.TargetGroup,
            (KvHandOffStage)status.Stage)
        {
            BytesCopied = (long)status.BytesCopied, BytesTotal = (long)status.BytesTotal, Reason = status.Reason,
            AbortReason = status.AbortReason,
        };
}
