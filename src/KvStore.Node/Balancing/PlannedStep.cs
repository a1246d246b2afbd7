using Google.Protobuf;
using KvStore.Raft;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.Node.Balancing;

/// <summary>A hand-off that the planner has chosen.</summary>
/// <param name="Goal">The goal of the hand-off.</param>
/// <param name="Range">The range to move, split or merge.</param>
/// <param name="Target">The group that receives the range or its part. In a merge, it is the range's own group.</param>
/// <param name="Reason">The explanation for operators.</param>
internal sealed record PlannedStep(BalanceGoal Goal, RangeDescriptor Range, GroupId Target, string Reason)
{
    public HandOffPart Part { get; init; }

    public ReadOnlyMemory<byte> SplitKey { get; init; }

    /// <summary>The other range of a merge.</summary>
    public RangeDescriptor? Neighbour { get; init; }

    /// <summary>
    /// Builds the command. Its request id is derived from the map, so a duplicate starts no second hand-off.
    /// </summary>
    public ChangeClusterMap ToCommand(ClusterMap map, long unixMilliseconds)
    {
        var request = StableHash.Compute(map.Revision, Range.Id.Value) | 1;
        return Neighbour is null
            ? new ChangeClusterMap
            {
                BeginHandOff = new()
                {
                    Route = RouteOf(Range), TargetGroup = Target.Value, Part = Part, RequestId = request,
                    SplitKey = ByteString.CopyFrom(SplitKey.Span), Reason = Reason, UnixTimeMs = unixMilliseconds,
                    Automatic = Goal != BalanceGoal.Placement,
                },
            }
            : new ChangeClusterMap
            {
                BeginMerge = new()
                {
                    First = RouteOf(Range), Second = RouteOf(Neighbour), RequestId = request, Reason = Reason,
                    UnixTimeMs = unixMilliseconds, Automatic = true,
                },
            };
    }

    private static Route RouteOf(RangeDescriptor range) => new() { RangeId = range.Id.Value, Epoch = range.Epoch };
}
