using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Expiry;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Protos.State;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Refusals;
using KvStore.Storage.Engine;
using Step = KvStore.StateMachine.Protos.Commands.HandOffStep.StepOneofCase;

namespace KvStore.StateMachine.HandOffs;

/// <summary>
/// Dispatches the commands of a hand-off (a range split, move or merge) to the source or target logic. Commands of
/// hand-offs that have ended are ignored (docs/internals/ranges.md).
/// </summary>
/// <remarks>
/// A recovery or restore compacts a group's history, which aborts an undecided copy from that group. The target also
/// refuses a chunk whose compaction revision has changed, because a source that has lost Start may have compacted
/// tombstones that the copy needs.
/// </remarks>
internal sealed class HandOffCommands(GroupId group, RangeTable ranges, LeaseTable leases, ExpirySchedule expiries,
    StateHasher hash, HandOffSource source, HandOffTarget target, EntryContext entry)
{
    private HandOffStatus _status = HandOffStatus.None;
    private ulong _lastEnded;
    /// <summary>An upper bound on the indexes of the client sessions that have left this group with a range.</summary>
    private ulong _lastDeparture;
    /// <summary>
    /// The id of the range transfer that this group was receiving when it was recovered from quorum loss, or zero. The
    /// lost log entries may have completed that transfer and then written to the range. When the range opens again, it
    /// must not reuse the revisions of those writes.
    /// </summary>
    private ulong _recoveredArrival;

    /// <summary>The current status of the group's hand-offs. Safe to read from any thread.</summary>
    public HandOffStatus Status => Volatile.Read(ref _status);

    private HandOff? Current => source.Current?.HandOff ?? target.Current;

    /// <param name="step">The step.</param>
    /// <param name="sessionIndex">The index that a client session would get if this entry opened it.</param>
    /// <param name="floor">The value above which the most recent recovery or restore restarted the group's
    /// counters.</param>
    public CommandResult Apply(HandOffStep step, ulong sessionIndex, Revision floor)
    {
        if (step.HandOff is not { Sources.Count: 1 or 2, Moved: not null }) return StepResults.Invalid;
        var handOff = HandOff.FromRecord(step.HandOff);
        if (handOff.SourceGroup != group && handOff.TargetGroup != group) return StepResults.Invalid;
        var result = Run(step, handOff, sessionIndex, floor);
        hash.Change(StateChangeKind.HandOffStep, handOff.Id, (ulong)step.StepCase, _lastEnded);
        Publish();
        return result;
    }

    /// <summary>
    /// Marks any running split, move or merge as affected by a recovery or a restore. Called after that operation has
    /// raised the revisions of all ranges and compacted their history.
    /// </summary>
    public void Interrupt()
    {
        if (target.Current is { } incoming) _recoveredArrival = incoming.Id;
        if (source.Current is null) return;
        source.Interrupt();
        Publish();
    }

    /// <summary>
    /// Returns null if the group has never taken part in a hand-off, so that the encoding of its state is unchanged.
    /// </summary>
    public HandOffsState? Capture() => !ranges.HasHandOffs ? null : new HandOffsState
    {
        LastEnded = _lastEnded, LastDeparture = _lastDeparture, Outgoing = source.Capture(),
        Incoming = target.Capture(), RecoveredArrival = _recoveredArrival,
    };

    public void Restore(HandOffsState? state)
    {
        if (state is null) return;
        (_lastEnded, _lastDeparture) = (state.LastEnded, state.LastDeparture);
        _recoveredArrival = state.RecoveredArrival;
        if (state.Outgoing is { } outgoing) source.Restore(outgoing);
        if (state.Incoming is { } incoming) target.Restore(incoming);
        Publish();
        expiries.Publish();
    }

    private CommandResult Run(HandOffStep step, HandOff handOff, ulong sessionIndex, Revision floor)
    {
        var isCurrent = Current?.Id == handOff.Id;
        if (!isCurrent && handOff.Id <= _lastEnded)
            return step.StepCase == Step.Finish ? StepResults.Unchanged : StepResults.Late;
        if (step.StepCase == Step.Finish && handOff.Phase == HandOffPhase.Aborted) return Abort(handOff, isCurrent);
        if (!isCurrent && Current is { } other)
        {
            if (step.Finish is not { Force: true })
                return entry.Refuse(new(RefusalCode.OtherHandOffRunning, group, other.Id));
            Abort(other, isCurrent: true);
        }
        var isSource = handOff.SourceGroup == group;
        return step.StepCase switch
        {
            Step.Start when isSource => source.Start(handOff),
            Step.Close when isSource => source.Close(handOff),
            Step.Stage when !isSource => target.Stage(handOff, step.Stage),
            Step.AdmitLeases when !isSource => target.AdmitLeases(handOff, step.AdmitLeases),
            Step.Seal when !isSource => target.Seal(handOff, step.Seal),
            Step.Finish when handOff.Phase == HandOffPhase.Committed =>
                Commit(handOff, step.Finish, sessionIndex, floor),
            Step.None => throw new InvariantViolationException(
                "a log entry contains a hand-off step that this release does not support: upgrade the node"),
            _ => StepResults.Invalid,
        };
    }

    private CommandResult Abort(HandOff handOff, bool isCurrent)
    {
        if (isCurrent && source.Current is not null) source.Reopen();
        else if (isCurrent) target.Discard();
        return End(handOff);
    }

    private CommandResult Commit(HandOff handOff, FinishHandOff finish, ulong sessionIndex, Revision floor)
    {
        var isSource = handOff.SourceGroup == group;
        var result = isSource ? source.Release(handOff)
            : finish.Force ? target.OpenAfterRecovery(handOff, sessionIndex)
            : target.Open(handOff, _lastDeparture, _recoveredArrival == handOff.Id ? floor : Revision.Zero);
        // If the target cannot complete a committed transfer, remember that a recovery has affected it. Only a recovery
        // from quorum loss can leave the target without a complete copy at this point.
        if (!isSource && result.Status != CommandStatus.Ok) _recoveredArrival = handOff.Id;
        if (result.Status != CommandStatus.Ok) return result;
        if (isSource && !handOff.IsMerge) _lastDeparture = sessionIndex;
        return End(handOff);
    }

    private CommandResult End(HandOff handOff)
    {
        _lastEnded = Math.Max(_lastEnded, handOff.Id);
        if (_recoveredArrival <= _lastEnded) _recoveredArrival = 0;
        leases.ResumeCollection();
        return StepResults.Changed;
    }

    private void Publish()
    {
        ranges.HasHandOffs = _lastEnded != 0 || _recoveredArrival != 0 || Current is not null;
        expiries.RangesChanged();
        Volatile.Write(ref _status, new HandOffStatus(_lastEnded, source.Current, target.Current));
    }
}
