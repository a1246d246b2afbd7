using Google.Protobuf;
using KvStore.Raft;
using KvStore.Shared.Versions;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.CrossRange;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.State;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Refusals;
using KvStore.StateMachine.Sessions;
using KvStore.StateMachine.Standby;

namespace KvStore.StateMachine.HandOffs;

/// <summary>
/// Applies the commands of a hand-off (a range split, move or merge) in the group that owns the original ranges.
/// </summary>
internal sealed class HandOffSource(GroupId group, RangeTable ranges, LeaseTable leases, PreparedTransactionTable parts,
    SessionTransfer sessions, RangeCleanup release, RangeMerge merge, EntryContext entry)
{
    public OutgoingHandOff? Current { get; private set; }

    public CommandResult Start(HandOff handOff)
    {
        if (Locate(handOff) is not { } leaving) return StepResults.NotOwned;
        if (Refusal(handOff, leaving) is { } reason) return entry.Refuse(reason);
        if (Current is not null)
        {
            // If the meta group has already committed the split or move, remember that, because the final Seal command
            // must report it to the target group. This case arises when the range is copied again after a recovery.
            if (handOff.Phase == HandOffPhase.Committed) Current = Current with { HandOff = handOff };
            return StepResults.Unchanged;
        }
        if (handOff.IsMerge) merge.Start(leaving);
        Current = new OutgoingHandOff(handOff, SourcePhase.Copying, leaving[0].Store);
        ranges.SetLeaving(leaving, SourcePhase.Copying);
        return StepResults.Changed;
    }

    /// <summary>
    /// Stops the writes to the source ranges. A split closes the whole range too, so that both parts continue from the
    /// same revision.
    /// </summary>
    public CommandResult Close(HandOff handOff)
    {
        if (Current is null) return entry.Refuse(new(RefusalCode.HandOffNotStarted, handOff.Id, group));
        if (Locate(handOff) is not { } leaving) return StepResults.NotOwned;
        if (Refusal(handOff, leaving) is { } reason) return entry.Refuse(reason);
        if (Current.Phase == SourcePhase.Closed) return StepResults.Unchanged;
        if (handOff is { IsMerge: true, Phase: HandOffPhase.Copying }
            && (merge.IsCheckedBeforeDraining || !PartsIn(handOff).Any())
            && merge.Prepare(handOff, leaving) is { } obstacle)
            return obstacle;
        if (PartsIn(handOff).FirstOrDefault() is { } part)
        {
            Enter(SourcePhase.Draining, leaving);
            return CommandResult.LockedBy(part.Number);
        }
        Enter(SourcePhase.Closed, leaving);
        return StepResults.Changed;
    }

    /// <summary>Applies an aborted hand-off by reopening the source ranges.</summary>
    public void Reopen()
    {
        ranges.SetLeaving(Locate(Current!.HandOff) ?? [], null);
        Current = null;
    }

    /// <summary>
    /// Applies a committed hand-off. The meta group's decision is binding even if this group has lost the Close step in
    /// a recovery.
    /// </summary>
    public CommandResult Release(HandOff handOff)
    {
        if (Locate(handOff) is { } leaving)
        {
            if (handOff.IsMerge && !merge.CanRunNow) return StepResults.TryAgain;
            if (handOff.IsMerge) Merge(leaving, handOff);
            else GiveAway(leaving[0], handOff);
        }
        Current = null;
        return StepResults.Changed;
    }

    public void Interrupt()
    {
        Current = Current! with { IsInterrupted = true };
        if (Locate(Current.HandOff) is { } leaving) Enter(Current.Phase, leaving);
    }

    public OutgoingState? Capture() => Current is null ? null : new OutgoingState
    {
        HandOff = Current.HandOff.ToRecord(), Phase = (uint)Current.Phase, ClosedState = Current.ClosedState,
        Interrupted = Current.IsInterrupted,
    };

    public void Restore(OutgoingState state)
    {
        var handOff = HandOff.FromRecord(state.HandOff);
        var leaving = Locate(handOff) ?? throw new InvariantViolationException("a range stays during its hand-off");
        Current = new OutgoingHandOff(handOff, (SourcePhase)state.Phase, leaving[0].Store)
        {
            ClosedState = state.ClosedState, IsInterrupted = state.Interrupted,
        };
        ranges.SetLeaving(leaving, Current.Phase);
    }

    private void Enter(SourcePhase phase, HostedRange[] leaving)
    {
        Current = Current! with { Phase = phase };
        if (phase == SourcePhase.Closed && !Current.HandOff.IsMerge)
            Current = Current with { ClosedState = Describe(leaving[0], Current).ToByteString() };
        ranges.SetLeaving(leaving, phase);
    }

    private ClosedRangeState Describe(HostedRange range, OutgoingHandOff outgoing)
    {
        var state = range.Properties.Export(entry.ClusterVersion);
        (state.Revision, state.CompactRevision) = (range.Revision.Value, range.Store.CompactRevision.Value);
        state.Sessions.AddRange(sessions.Export(range, outgoing.HandOff.Moved));
        state.Interrupted = outgoing.IsInterrupted;
        state.Role = entry.Role.Record;
        state.ReplacementLeases.Add(ReplacementLeases.Describe(leases, outgoing.HandOff.Moved));
        // The target's leader also copies the quota from the cluster map, but the range may open before it does.
        if (ClusterFeature.CompleteHandOffs.IsEnabledAt(entry.ClusterVersion))
            state.Quota = entry.Keyspaces.Quotas.GetValueOrDefault(range.Descriptor.Keyspace);
        state.Indexes = entry.Indexes.Find(range.Descriptor.Keyspace);
        if (outgoing.HandOff.Kept is null) (state.Keys, state.Bytes) = (range.Store.Keys, range.Store.Bytes);
        return state;
    }

    private void GiveAway(HostedRange range, HandOff handOff)
    {
        release.Release([range.Descriptor], handOff.Kept);
        if (handOff.Kept is { } kept) ranges.Narrow(range, kept);
        else ranges.Remove(range);
    }

    private void Merge(HostedRange[] pair, HandOff handOff)
    {
        parts.ReleaseAllIn(handOff.Sources);
        merge.Run(pair[0], pair[1], handOff.Moved);
    }

    /// <summary>
    /// Returns why the split, move or merge cannot proceed, or null if it can. One that is already committed is never
    /// refused, because its range may have to be copied again after a recovery.
    /// </summary>
    private Refusal? Refusal(HandOff handOff, HostedRange[] leaving)
    {
        if (handOff.Phase == HandOffPhase.Committed) return null;
        if (Current is { IsInterrupted: true }) return new(RefusalCode.CopyInterrupted);
        // Once the source range is closed to writes, do not refuse the split, move or merge. The range can no longer
        // change, and the meta group may already have committed the operation.
        if (Current is { Phase: SourcePhase.Closed }) return null;
        if (leaving.SelectMany(range => range.Held.Holds).FirstOrDefault(hold => !hold.IsLost && !hold.FollowsMoves)
            is { } old)
            return new(RefusalCode.BackupCannotFollow, old.Name);
        if (leaving.Any(range => range.IsMigrating)) return new(RefusalCode.RangeIsMigrating);
        if (handOff.IsMerge) return RangeMerge.SizeRefusal(leaving);
        var chosen = leases.AttachedIn(handOff.Moved, lease => lease.IsOwn && lease.Id.Owner != group);
        return chosen.Count == 0 ? null
            : new(RefusalCode.LeaseCannotMove, chosen[0].Lease.Id, group);
    }

    private IEnumerable<PreparedTransaction> PartsIn(HandOff handOff) => parts.In(handOff.Sources);

    private HostedRange[]? Locate(HandOff handOff)
    {
        var found = handOff.Sources.Select(range => ranges.FindOpenOrClosed(new RangeRoute(range.Id, range.Epoch)))
            .OfType<HostedRange>().ToArray();
        return found.Length == handOff.Sources.Count ? found : null;
    }
}
