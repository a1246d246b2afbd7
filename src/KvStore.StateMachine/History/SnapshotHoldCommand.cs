using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Ranges;

namespace KvStore.StateMachine.History;

/// <summary>
/// Creates, renews or releases a snapshot hold, which protects a range's history from compaction while an export or a
/// full backup reads it. A duplicated or delayed command is harmless, because it only makes the hold expire later.
/// </summary>
internal static class SnapshotHoldCommand
{
    public static CommandResult Apply(RangeTable ranges, HoldSnapshot command, ulong now, StateHasher hash)
    {
        if (command.Route is not { } route
            || ranges.Find(new RangeRoute(new RangeId(route.RangeId), route.Epoch)) is not { } range)
            return new CommandResult(CommandStatus.EpochNotMatch, default);
        var deadline = now + Math.Min(command.TimeToLiveUs, ulong.MaxValue - now);
        var holds = command.TimeToLiveUs == 0 ? range.SnapshotHolds.Without(command.Id)
            : range.SnapshotHolds.With(command.Id, range.Revision, deadline, now, command.HoldsMax);
        if (holds is null) return new CommandResult(CommandStatus.FailedPrecondition, range.Revision);
        ranges.Set(range, range.Properties with { SnapshotHolds = holds });
        hash.Change(StateChangeKind.SnapshotHeld, range.Store.Incarnation.Value, command.Id, deadline);
        return new CommandResult(CommandStatus.Ok, range.Revision);
    }
}
