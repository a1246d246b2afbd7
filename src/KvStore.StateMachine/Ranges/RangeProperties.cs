using KvStore.StateMachine.History;
using KvStore.StateMachine.Migration;
using KvStore.StateMachine.Placement;
using KvStore.StateMachine.Protos.State;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Ranges;

/// <summary>
/// The replicated state of a range apart from its records, and what becomes of it when the range is stored, split,
/// moved, merged, compacted or cleared. Immutable.
/// </summary>
/// <remarks>
/// Each of those operations calls the constructor or deconstructs the value, and none uses <c>with</c>. A new property
/// therefore compiles only after every operation has decided what happens to it. A change in what an operation does
/// needs a cluster version, because replicas of different releases must reach the same state.
/// </remarks>
/// <param name="Held">The retention holds of continuous backups.</param>
/// <param name="SnapshotHolds">The holds of exports and full backups.</param>
/// <param name="RequestedCompaction">The revision of a caller's last Compact, or zero.</param>
/// <param name="Skipped">The revisions that merges have skipped.</param>
/// <param name="SessionFloor">
/// This group's client sessions up to this index may have written to the range's keys in another group. Such a session
/// counts for the range only in the copy that arrived with it.
/// </param>
/// <param name="Migration">
/// The migration from etcd that fills or has filled the range, which records its own progress. Only the range of an
/// etcd keyspace has one, and such a range is never split, moved or merged.
/// </param>
/// <param name="DiscardedRevision">The highest revision before a migration discarded the history, or zero.</param>
internal sealed record RangeProperties(HeldHistory Held, SnapshotHolds SnapshotHolds, Revision RequestedCompaction,
    SkippedRevisions Skipped, ulong SessionFloor, RangeMigration? Migration, Revision DiscardedRevision)
{
    /// <summary>The properties of a new range.</summary>
    public static readonly RangeProperties Initial = new(HeldHistory.None, SnapshotHolds.None,
        RequestedCompaction: Revision.Zero, SkippedRevisions.None, SessionFloor: 0, Migration: null,
        DiscardedRevision: Revision.Zero);

    /// <summary>The part that stays in the group after a split. The other part is exported.</summary>
    public RangeProperties Split() =>
        new(Held, SnapshotHolds, RequestedCompaction, Skipped, SessionFloor, Migration: null,
            DiscardedRevision: Revision.Zero);

    /// <summary>The range that replaces two others, and has no history up to the revision.</summary>
    public static RangeProperties Merge(RangeProperties lower, RangeProperties upper, Revision revision,
        uint clusterVersion) => new(
        HeldHistory.Merge(lower.Held, upper.Held, revision),
        // A merge is refused while a snapshot hold has not expired.
        SnapshotHolds.None,
        RequestedCompaction: clusterVersion < ClusterVersions.CompleteHandOffs ? Revision.Zero
            : Greater(lower.RequestedCompaction, upper.RequestedCompaction),
        SkippedRevisions.Merge(lower.Skipped, upper.Skipped, revision),
        SessionFloor: Math.Max(lower.SessionFloor, upper.SessionFloor), Migration: null,
        DiscardedRevision: Revision.Zero);

    /// <summary>What travels to another group. A session floor has a meaning only in its own group.</summary>
    public ClosedRangeState Export(uint clusterVersion)
    {
        var (held, snapshotHolds, requestedCompaction, skipped, _, _, _) = this;
        var state = new ClosedRangeState
        {
            Held = held.Capture(), SnapshotHolds = { snapshotHolds.Capture() }, Skipped = skipped.Capture(),
        };
        if (clusterVersion >= ClusterVersions.CompleteHandOffs) state.RequestedCompaction = requestedCompaction.Value;
        return state;
    }

    /// <summary>The range that has arrived from another group.</summary>
    /// <param name="closed">What the source has exported.</param>
    /// <param name="store">The records that have arrived, at the revision at which the range opens.</param>
    /// <param name="sessionFloor">The session floor in this group.</param>
    public static RangeProperties Import(ClosedRangeState closed, RangeReader store, ulong sessionFloor) => new(
        HeldHistory.From(closed.Held).CompactedTo(store.CompactRevision).Dated(HeldHistory.Undated, store.Revision),
        SnapshotHolds.From(closed.SnapshotHolds).CompactedTo(store.CompactRevision),
        RequestedCompaction: new Revision(closed.RequestedCompaction),
        SkippedRevisions.From(closed.Skipped).CompactedTo(store.CompactRevision), sessionFloor, Migration: null,
        DiscardedRevision: Revision.Zero);

    /// <summary>The store has discarded the history up to the revision.</summary>
    public RangeProperties CompactTo(Revision revision) =>
        new(Held.CompactedTo(revision), SnapshotHolds.CompactedTo(revision), RequestedCompaction,
            Skipped.CompactedTo(revision), SessionFloor, Migration, DiscardedRevision);

    /// <summary>A caller has made the revisions below this one unreadable, including skipped ones.</summary>
    public RangeProperties RequestCompaction(Revision revision) =>
        new(Held, SnapshotHolds, RequestedCompaction: revision, SkippedRevisions.None, SessionFloor, Migration,
            DiscardedRevision);

    /// <summary>A migration has replaced the range, which was at this revision, with an empty one.</summary>
    public RangeProperties Clear(Revision newest) =>
        new(Held.Lost(), SnapshotHolds.None, RequestedCompaction: Revision.Zero, SkippedRevisions.None, SessionFloor,
            Migration: null, DiscardedRevision: Greater(DiscardedRevision, newest));

    /// <summary>The stored form. The caller adds the descriptor and the state of the records.</summary>
    public RangeState Capture()
    {
        var (held, snapshotHolds, requestedCompaction, skipped, sessionFloor, migration, discardedRevision) = this;
        return new RangeState
        {
            Held = held.Capture(), SnapshotHolds = { snapshotHolds.Capture() },
            RequestedCompaction = requestedCompaction.Value, Skipped = skipped.Capture(), SessionFloor = sessionFloor,
            Migration = migration?.Capture(), DiscardedRevision = discardedRevision.Value,
        };
    }

    public static RangeProperties Restore(RangeState state) =>
        new(HeldHistory.From(state.Held), SnapshotHolds.From(state.SnapshotHolds),
            RequestedCompaction: new Revision(state.RequestedCompaction), SkippedRevisions.From(state.Skipped),
            state.SessionFloor, state.Migration is { } migration ? new RangeMigration(migration) : null,
            DiscardedRevision: new Revision(state.DiscardedRevision));

    private static Revision Greater(Revision one, Revision other) => one > other ? one : other;
}
