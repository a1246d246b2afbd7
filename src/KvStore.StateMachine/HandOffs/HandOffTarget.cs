using Google.Protobuf;
using KvStore.Raft;
using KvStore.StateMachine.Commands;
using KvStore.StateMachine.Entries;
using KvStore.StateMachine.Leases;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.Commands;
using KvStore.StateMachine.Protos.State;
using KvStore.StateMachine.Ranges;
using KvStore.StateMachine.Refusals;
using KvStore.StateMachine.Sessions;
using KvStore.StateMachine.Standby;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.HandOffs;

/// <summary>Applies the commands of a range split or move in the group that receives the range.</summary>
internal sealed class HandOffTarget(GroupId group, RangeTable ranges, LeaseTable leases, SessionTransfer sessions,
    StandbyCommands standby, StateHasher hash, EntryContext entry)
{
    private Staging? _staging;

    public HandOff? Current => _staging?.HandOff;

    /// <summary>The data that the target has received for one hand-off.</summary>
    private sealed record Staging(HandOff HandOff, StagedRecords Records, StagedLeases Leases)
    {
        public List<ByteString> Pieces { get; } = [];

        /// <summary>
        /// The state of the closed source range, or null until all its pieces have arrived. Its times have been
        /// converted to this group's time.
        /// </summary>
        public ClosedRangeState? Closed { get; set; }

        public ulong PieceBytes => (ulong)Pieces.Sum(piece => (long)piece.Length);

        public bool HasAllRecords => Closed?.Revision == Records.Range.Revision.Value && Records.Pending.Count == 0;

        public bool IsSealed => HasAllRecords && Leases.Unsettled.Count == 0;
    }

    public CommandResult Stage(HandOff handOff, StageRecords chunk)
    {
        if (Begin(handOff) is { } refused) return refused;
        var staging = _staging!;
        if (!staging.Records.Position.Equals(chunk.From)) return Report(StepResults.Unchanged);
        if (staging.Records.Refusal(chunk, entry.ClusterVersion) is { } reason) return entry.Refuse(reason);
        staging.Records.Add(chunk, new GroupTimeConverter(chunk.SourceTimeUs, entry.KeyTime));
        // Discard the final state that the source sent when it closed the range if newer records have arrived since.
        // This happens only after a recovery from quorum loss.
        if (staging.Closed?.Revision < staging.Records.Range.Revision.Value) staging.Closed = null;
        return Report(StepResults.Changed);
    }

    public CommandResult AdmitLeases(HandOff handOff, AdmitLeases answers)
    {
        if (Begin(handOff) is { } refused) return refused;
        var staged = _staging!.Leases;
        foreach (var answer in answers.Registered)
        {
            var id = new LeaseId(answer.Lease);
            if (!leases.TryConfirm(id, answer.Ticket)) continue;
            if (answers.Closing.Contains(id.Value)) leases.Close(leases.Find(id)!);
            staged.Settle(id);
        }
        foreach (var id in answers.Ended.Select(id => new LeaseId(id)))
        {
            if (leases.Find(id) is { IsOwn: false } lease) leases.End(lease);
            staged.Settle(id);
        }
        var announced = new List<LeaseTicket>();
        foreach (var id in staged.Unsettled.Take(LeaseLimits.LeasesPerCommandMax).ToList())
        {
            if (leases.Announce(id) is not { } lease)
                return entry.Refuse(new(RefusalCode.LeaseRefusedByTarget, group, id));
            if (lease.Phase == LeasePhase.Pending) announced.Add(new() { Lease = id.Value, Ticket = lease.Ticket });
            else staged.Settle(id);
        }
        return Report(StepResults.Changed, announced);
    }

    public CommandResult Seal(HandOff handOff, SealHandOff step)
    {
        if (Begin(handOff) is { } refused) return refused;
        var staging = _staging!;
        if (staging.Closed is not null || step.Offset != staging.PieceBytes) return Report(StepResults.Unchanged);
        staging.Pieces.Add(step.Piece);
        if (staging.PieceBytes < step.TotalBytes) return Report(StepResults.Changed);
        var closed = Assemble(staging.Pieces, new GroupTimeConverter(step.SourceTimeUs, entry.Now));
        staging.Pieces.Clear();
        if (closed is null || closed.Revision < staging.Records.Range.Revision.Value
            || (closed.Interrupted && handOff.Phase != HandOffPhase.Committed))
            return entry.Refuse(new(RefusalCode.CopyInterrupted));
        staging.Closed = closed;
        return Report(StepResults.Changed);
    }

    /// <summary>Applies an aborted hand-off by discarding the staged data.</summary>
    public void Discard()
    {
        ranges.DiscardStaged();
        _staging = null;
    }

    /// <summary>Applies a committed hand-off by opening the staged range.</summary>
    /// <param name="handOff">The committed hand-off.</param>
    /// <param name="sessionFloor">See <see cref="RangeProperties.SessionFloor"/>.</param>
    /// <param name="revisionFloor">An upper bound on the revisions that the range may have had in this group.</param>
    public CommandResult Open(HandOff handOff, ulong sessionFloor, Revision revisionFloor)
    {
        if (_staging is not { IsSealed: true, Closed: { } closed } staging)
        {
            // Discard the incomplete copy of the range instead of resuming it. The source group may also have lost
            // entries in a recovery, so its records may no longer match those that were already copied.
            Discard();
            return entry.Refuse(new(RefusalCode.StagedRecordsLost, group, handOff.Id));
        }
        return Open(staging, closed, sessionFloor, revisionFloor);
    }

    /// <summary>
    /// Completes a committed range transfer after a recovery from quorum loss has lost data that the source can no
    /// longer send again. The range opens with the records that remain, at a revision above every revision that it may
    /// have had. No earlier client session is valid for it.
    /// </summary>
    /// <param name="handOff">The committed hand-off.</param>
    /// <param name="sessionIndex">This entry's index plus the value above which the recovery restarted the
    /// counters.</param>
    public CommandResult OpenAfterRecovery(HandOff handOff, ulong sessionIndex)
    {
        if (Begin(handOff) is { } refused) return refused;
        var remains = new ClosedRangeState { Held = _staging!.Closed?.Held };
        return Open(_staging, remains, sessionIndex, new Revision(sessionIndex - entry.Index.Value));
    }

    private CommandResult Open(Staging staging, ClosedRangeState closed, ulong sessionFloor, Revision revisionFloor)
    {
        var range = staging.Records.Range;
        range.Store.Compact(new Revision(closed.CompactRevision));
        range.StartAbove(revisionFloor);
        var properties = RangeProperties.Import(closed, range.Store, sessionFloor);
        if (closed.Quota is { } quota) entry.Keyspaces.Adopt(quota, hash);
        if (closed.Indexes is { } indexes) entry.Indexes.Adopt(indexes, hash);
        standby.Adopt(closed.Role);
        sessions.Import(closed.Sessions, range.Descriptor.Id);
        var replaced = AttachOrDelete(range, staging.Leases, closed);
        hash.Change(StateChangeKind.RangeArrived, range.Descriptor.Id.Value, range.Revision.Value,
            (ulong)range.Store.Keys);
        ranges.OpenStaged(properties);
        standby.AdoptLeases(range, replaced);
        _staging = null;
        return StepResults.Changed;
    }

    public IncomingState? Capture()
    {
        if (_staging is not { } staging) return null;
        var state = new IncomingState
        {
            HandOff = staging.HandOff.ToRecord(), Position = staging.Records.Position, ClosedState = staging.Closed,
            PendingRecords = { staging.Records.Pending }, StatePieces = { staging.Pieces },
            SettledLeases = { staging.Leases.Settled.Select(lease => lease.Value) },
            HasLeases = staging.Leases.Keys.Count > 0,
        };
        if (staging.Records.SourceCompactRevision is { } compacted) state.SourceCompactRevision = compacted;
        return state;
    }

    public void Restore(IncomingState state)
    {
        var range = ranges.Staged ?? throw new InvariantViolationException("an incoming hand-off has a staged range");
        _staging = NewStaging(HandOff.FromRecord(state.HandOff), range);
        _staging.Records.Restore(state.Position, state.PendingRecords,
            state.HasSourceCompactRevision ? state.SourceCompactRevision : null);
        _staging.Pieces.AddRange(state.StatePieces);
        _staging.Closed = state.ClosedState;
        foreach (var lease in state.SettledLeases) _staging.Leases.Settle(new LeaseId(lease));
        foreach (var (lease, key) in state.HasLeases ? range.Attached() : []) _staging.Leases.Set(key, lease);
    }

    /// <summary>
    /// Creates the empty range that receives the copied records, unless it already exists. Returns null on success, and
    /// otherwise the error result.
    /// </summary>
    private CommandResult? Begin(HandOff handOff)
    {
        if (_staging is not null) return null;
        if (ranges.Contains(handOff.Moved.Id) || !ranges.MayCreate(handOff.Moved))
            return entry.Refuse(new(RefusalCode.TargetHasKeys, group, handOff.Moved.Id));
        var incarnation = new RangeIncarnation(entry.Index.Value);
        if (!ranges.IsUnused(incarnation)) return StepResults.TryAgain;
        _staging = NewStaging(handOff, ranges.Stage(handOff.Moved, incarnation));
        return null;
    }

    private Staging NewStaging(HandOff handOff, HostedRange range)
    {
        var staged = new StagedLeases(group);
        return new Staging(handOff, new StagedRecords(range, staged, hash), staged);
    }

    private CommandResult Report(CommandResult result, IEnumerable<LeaseTicket>? announced = null)
    {
        var staging = _staging!;
        var store = staging.Records.Range.Store;
        if (staging is { HasAllRecords: true, Closed: { HasKeys: true } closed }
            && (store.Keys, store.Bytes) != (closed.Keys, closed.Bytes))
            return entry.Refuse(new(RefusalCode.CopyDiffers, store.Keys, store.Bytes, closed.Keys, closed.Bytes));
        var progress = new HandOffProgress
        {
            Position = staging.Records.Position, UnsettledLeases = (ulong)staging.Leases.Unsettled.Count,
            Announced = { announced ?? [] }, StateBytes = staging.PieceBytes, Sealed = staging.IsSealed,
        };
        return result with { Response = progress.ToByteArray() };
    }

    /// <summary>
    /// Attaches each staged key to its lease, or deletes the key if the lease has expired or was revoked. The deletion
    /// happens before any reader sees the range, because the revocation may already have been acknowledged. Only an
    /// indexed record stays until the leader deletes it with its entries.
    /// </summary>
    /// <returns>The keys that have a standby's replacement lease, whose end in the source deletes nothing.</returns>
    private List<(AttachedKey, LeaseState)> AttachOrDelete(HostedRange range, StagedLeases staged,
        ClosedRangeState closed)
    {
        var replacements = closed.ReplacementLeases.ToDictionary(lease => new LeaseId(lease.Lease));
        var replaced = new List<(AttachedKey, LeaseState)>();
        var ended = new List<AttachedKey>();
        foreach (var (key, lease) in staged.Keys)
        {
            if (replacements.TryGetValue(lease, out var replacement)) replaced.Add((key, replacement));
            // The keyspace is checked too, because an etcd client may have chosen the ended lease's id for a new lease.
            if (leases.IsUsableIn(lease, range.Descriptor.Keyspace) || leases.IsClosing(lease))
                leases.Attach(lease, key);
            else if (replacement is not null || entry.Indexes.Covers(key.Keyspace, key.Key.Span))
                leases.AttachToEnded(lease, key);
            else ended.Add(key);
        }
        var cause = entry.CauseToStore(DeletionCause.LeaseEnded);
        foreach (var keys in ended.Chunk(LeaseLimits.EndsPerEntryMax))
        {
            var revision = range.Revision.Next;
            for (var sub = 0U; sub < keys.Length; sub++)
            {
                var key = keys[sub].Key.Span;
                Invariant.That(range.Store.Delete(key, revision, sub, out _, cause), "an attached key exists");
                hash.Tombstone(range.Store.Incarnation, revision, sub, key, cause);
            }
            range.RaiseTo(revision);
        }
        return replaced;
    }

    /// <summary>
    /// Joins and parses the pieces of the closed state. Returns null if they do not belong together, which can happen
    /// only after a recovery.
    /// </summary>
    private static ClosedRangeState? Assemble(List<ByteString> pieces, GroupTimeConverter shift)
    {
        var bytes = new MemoryStream(pieces.Sum(piece => piece.Length));
        foreach (var piece in pieces) piece.WriteTo(bytes);
        try
        {
            var closed = ClosedRangeState.Parser.ParseFrom(bytes.GetBuffer(), 0, (int)bytes.Length);
            foreach (var hold in closed.SnapshotHolds) hold.DeadlineUs = shift.Deadline(hold.DeadlineUs);
            foreach (var session in closed.Sessions) session.LastUsedUs = shift.Past(session.LastUsedUs);
            return closed;
        }
        catch (InvalidProtocolBufferException)
        {
            return null;
        }
    }
}
