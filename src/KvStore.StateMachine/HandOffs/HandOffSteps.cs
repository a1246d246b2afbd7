using Google.Protobuf;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;

namespace KvStore.StateMachine.HandOffs;

/// <summary>
/// Builds the commands that carry out a hand-off (a range split, move or merge), and reads their results.
/// </summary>
internal static class HandOffSteps
{
    /// <summary>The size at which records, or the state of a closed range, are split into chunks.</summary>
    public const int ChunkBytes = 256 << 10;

    /// <summary>Builds the Start step for the source group.</summary>
    public static GroupCommand Start(HandOff handOff) => Step(handOff, new() { Start = new StartHandOff() });

    /// <summary>
    /// Builds the Stage step for the target group. Without a chunk, the step only asks for the target's progress.
    /// </summary>
    public static GroupCommand Stage(HandOff handOff, StageRecords? chunk = null) =>
        Step(handOff, new() { Stage = chunk ?? new StageRecords() });

    /// <summary>
    /// Builds the command that makes the target group accept the leases of the copied keys. It is first sent with empty
    /// lists, which announces the leases in the target group. It is then sent again with the answers from the groups
    /// that own the leases.
    /// </summary>
    /// <param name="handOff">The hand-off.</param>
    /// <param name="asked">The announced leases whose owners have answered <see cref="RegisterLeases"/>.</param>
    /// <param name="unusable">The leases among them that are no longer alive.</param>
    public static GroupCommand AdmitLeases(HandOff handOff, IEnumerable<LeaseTicket> asked,
        UnusableLeases unusable) => Step(handOff, new()
    {
        AdmitLeases = new AdmitLeases
        {
            Registered = { asked.ExceptBy(unusable.Ended, ticket => ticket.Lease) },
            Ended = { unusable.Ended }, Closing = { unusable.Closing },
        },
    });

    /// <summary>
    /// Builds one command for each group that owns any of the announced leases, to register the target group as a user
    /// of those leases. The response of each is an <see cref="UnusableLeases"/>.
    /// </summary>
    public static IEnumerable<(GroupId Owner, GroupCommand Command)> RegisterLeases(HandOff handOff,
        IEnumerable<LeaseTicket> announced) =>
        announced.GroupBy(ticket => new LeaseId(ticket.Lease).Owner, ticket => ticket.Lease).Select(leases =>
            (leases.Key, new GroupCommand
            {
                Reconcile = new() { RegisterLeases = new() { Group = handOff.TargetGroup.Value, Leases = { leases } } },
            }));

    /// <summary>Builds the command that makes the source group stop accepting writes to the range.</summary>
    public static GroupCommand Close(HandOff handOff) => Step(handOff, new() { Close = new CloseRange() });

    /// <summary>
    /// Builds a Seal command, which sends the closed range's remaining state to the target group. The target must
    /// already have all records, and must have confirmed each of their leases or learned that it has ended.
    /// </summary>
    /// <param name="closed">The source's hand-off after Close.</param>
    /// <param name="offset">The target's <see cref="HandOffProgress.StateBytes"/>.</param>
    /// <param name="sourceTime">The current group time of the source.</param>
    public static GroupCommand Seal(OutgoingHandOff closed, ulong offset, ulong sourceTime)
    {
        Invariant.That(closed.Phase == SourcePhase.Closed, "only a closed range has a final state");
        var rest = closed.ClosedState.Memory[(int)Math.Min(offset, (ulong)closed.ClosedState.Length)..];
        return Step(closed.HandOff, new()
        {
            Seal = new SealHandOff
            {
                Offset = offset, TotalBytes = (ulong)closed.ClosedState.Length, SourceTimeUs = sourceTime,
                Piece = UnsafeByteOperations.UnsafeWrap(rest[..Math.Min(rest.Length, ChunkBytes)]),
            },
        });
    }

    /// <summary>
    /// Builds the Finish step, which carries the outcome from the cluster map to the target group and then to the
    /// source group.
    /// </summary>
    public static GroupCommand Finish(HandOff decided)
    {
        Invariant.That(decided.Phase != HandOffPhase.Copying, "only the meta group decides a hand-off");
        return Step(decided, new() { Finish = new FinishHandOff() });
    }

    /// <summary>
    /// Builds the Commit command for the meta group. For a split or move, it is proposed once the target group has
    /// received all records and the range's final state. For a merge, it is proposed once both ranges are closed to
    /// writes.
    /// </summary>
    public static GroupCommand Commit(HandOff handOff) =>
        new() { ChangeClusterMap = new() { CommitHandOff = handOff.Id } };

    /// <summary>Builds the Abort command for the meta group.</summary>
    public static GroupCommand Abort(HandOff handOff, string reason) =>
        new() { ChangeClusterMap = new() { AbortHandOff = new() { Id = handOff.Id, Reason = reason } } };

    /// <summary>
    /// Builds the End command for the meta group. It is proposed once both groups have applied <see cref="Finish"/>.
    /// </summary>
    public static GroupCommand End(HandOff handOff) => new() { ChangeClusterMap = new() { EndHandOff = handOff.Id } };

    /// <summary>Reads the successful result of Stage, AdmitLeases or Seal.</summary>
    public static HandOffProgress ProgressOf(in CommandResult result) =>
        HandOffProgress.Parser.ParseFrom(result.Response ?? []);

    private static GroupCommand Step(HandOff handOff, HandOffStep step)
    {
        step.HandOff = handOff.ToRecord();
        return new GroupCommand { HandOffStep = step };
    }
}
