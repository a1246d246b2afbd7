using KvStore.Raft;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.StateMachine.Placement;

/// <summary>A move, split or merge as the cluster map records it (docs/internals/ranges.md).</summary>
/// <param name="Id">The revision of the map that began it.</param>
/// <param name="Sources">The ranges before the hand-off: one, or for a merge two in key order.</param>
/// <param name="Moved">The range that the target group owns after a commit.</param>
/// <param name="Kept">The part that stays in the source group after a split; otherwise null.</param>
public sealed record HandOff(ulong Id, IReadOnlyList<RangeDescriptor> Sources, RangeDescriptor Moved,
    RangeDescriptor? Kept)
{
    public HandOffPhase Phase { get; init; }

    /// <summary>Whether a merge may compact history that no backup needs.</summary>
    public bool DropsHistory { get; init; }

    /// <summary>The id of the request that began the hand-off, or 0 for none.</summary>
    public ulong RequestId { get; init; }

    /// <summary>The reason for the hand-off, which is shown to operators.</summary>
    public string Reason { get; init; } = "";

    public string AbortReason { get; init; } = "";

    /// <summary>The proposer's wall clock when the hand-off began.</summary>
    public long UnixTimeMilliseconds { get; init; }

    public RangeDescriptor Source => Sources[0];

    public GroupId SourceGroup => Source.Group;

    /// <summary>The group that owns the moved range after a commit. In a merge, this is the source group.</summary>
    public GroupId TargetGroup => Moved.Group;

    public bool IsMerge => Sources.Count > 1;

    internal HandOffRecord ToRecord() => new()
    {
        Id = Id, Phase = (uint)Phase, Sources = { Sources.Select(RangeDescriptorCodec.ToRecord) },
            Moved = Moved.ToRecord(),
        Kept = Kept?.ToRecord(), DropsHistory = DropsHistory, RequestId = RequestId, Reason = Reason,
        AbortReason = AbortReason, UnixTimeMs = UnixTimeMilliseconds,
    };

    internal static HandOff FromRecord(HandOffRecord record) =>
        new(record.Id, [.. record.Sources.Select(RangeDescriptorCodec.FromRecord)],
            RangeDescriptorCodec.FromRecord(record.Moved),
            record.Kept is null ? null : RangeDescriptorCodec.FromRecord(record.Kept))
        {
            Phase = (HandOffPhase)record.Phase, DropsHistory = record.DropsHistory, RequestId = record.RequestId,
            Reason = record.Reason, AbortReason = record.AbortReason, UnixTimeMilliseconds = record.UnixTimeMs,
        };
}
