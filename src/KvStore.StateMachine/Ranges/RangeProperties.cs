using KvStore.Shared.Versions;
using KvStore.StateMachine.History;
using KvStore.StateMachine.Migration;
using KvStore.StateMachine.Protos.State;
using KvStore.Storage.Engine;

namespace KvStore.StateMachine.Ranges;

/// <summary>
/// The replicated state of a range apart from its records. The methods define how that state changes when the range is
/// stored, split, moved, merged, compacted or cleared. Immutable.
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
/// <param name="SessionFloor">A client session of this group with an index up to this value may have written to the
/// range while another group owned it. Retries of such a session are therefore checked only against the copy of the
/// session that arrived with the range.</param>
/// <param name="Migration">
/// The migration from etcd that fills or has filled the range, which records its own progress. Only the range of an
/// etcd keyspace has one, and such a range is never split, moved or merged.
/// </param>
/// <param name="DiscardedRevision">The highest revision before a migration discarded the history, or zero.</param>
internal sealed record RangeProperties(RetainedHistory Held, SnapshotHolds SnapshotHolds, Revision RequestedCompaction,
    SkippedRevisions Skipped, ulong SessionFloor, RangeMigration? Migration, Revision DiscardedRevision)
{
    /// <summary>The properties of a new range.</summary>
    public static readonly RangeProperties Initial = new(RetainedHistory.None, SnapshotHolds.None,
        RequestedCompaction: Revision.Zero, SkippedRevisions.None, SessionFloor: 0, Migration: null,
        DiscardedRevision: Revision.Zero);

    /// <summary>
    /// Returns the properties of the part that stays in the group after a split. The other part is exported.
    /// </summary>
    public RangeProperties Split() =>
        new(Held, SnapshotHolds, RequestedCompaction, Skipped, SessionFloor, Migration: null,
            DiscardedRevision: Revision.Zero);

    /// <summary>
    /// Returns the properties of a range that is merged from two others. It has no history up to the given revision.
    /// </summary>
    public static RangeProperties Merge(RangeProperties lower, RangeProperties upper, Revision revision,
        uint clusterVersion) => new(
        RetainedHistory.Merge(lower.Held, upper.Held, revision),
        // The merged range has no snapshot holds (history retained for an export or a full backup), because a merge is
        // refused until all of them have expired.
        SnapshotHolds.None,
        RequestedCompaction: !ClusterFeature.CompleteHandOffs.IsEnabledAt(clusterVersion) ? Revision.Zero
            : Greater(lower.RequestedCompaction, upper.RequestedCompaction),
        SkippedRevisions.Merge(lower.Skipped, upper.Skipped, revision),
        SessionFloor: Math.Max(lower.SessionFloor, upper.SessionFloor), Migration: null,
        DiscardedRevision: Revision.Zero);

    /// <summary>
    /// Returns the properties that move with the range to another group. SessionFloor is omitted, because it refers to
    /// the client sessions of this group.
    /// </summary>
    public ClosedRangeState Export(uint clusterVersion)
    {
        var (held, snapshotHolds, requestedCompaction, skipped, _, _, _) = this;
        var state = new ClosedRangeState
        {
            Held = held.Capture(), SnapshotHolds = { snapshotHolds.Capture() }, Skipped = skipped.Capture(),
        };
        if (ClusterFeature.CompleteHandOffs.IsEnabledAt(clusterVersion))
            state.RequestedCompaction = requestedCompaction.Value;
        return state;
    }

    /// <summary>Returns the properties of a range that has arrived from another group.</summary>
    /// <param name="closed">The state that the source group has exported.</param>
    /// <param name="store">The records that have arrived, at the revision at which the range opens.</param>
    /// <param name="sessionFloor">The session floor in this group.</param>
    public static RangeProperties Import(ClosedRangeState closed, RangeReader store, ulong sessionFloor) => new(
        RetainedHistory.From(closed.Held).CompactedTo(store.CompactRevision)
        .Dated(RetainedHistory.Undated, store.Revision),
        SnapshotHolds.From(closed.SnapshotHolds).CompactedTo(store.CompactRevision),
        RequestedCompaction: new Revision(closed.RequestedCompaction),
        SkippedRevisions.From(closed.Skipped).CompactedTo(store.CompactRevision), sessionFloor, Migration: null,
        DiscardedRevision: Revision.Zero);

    /// <summary>Returns the properties after the store has discarded the history up to the revision.</summary>
    public RangeProperties CompactTo(Revision revision) =>
        new(Held.CompactedTo(revision), SnapshotHolds.CompactedTo(revision), RequestedCompaction,
            Skipped.CompactedTo(revision), SessionFloor, Migration, DiscardedRevision);

    /// <summary>
    /// Returns the properties after a client's Compact has made all earlier revisions unreadable, including skipped
    /// ones.
    /// </summary>
    public RangeProperties RequestCompaction(Revision revision) =>
        new(Held, SnapshotHolds, RequestedCompaction: revision, SkippedRevisions.None, SessionFloor, Migration,
            DiscardedRevision);

    /// <summary>
    /// Returns the properties after a migration has replaced the range, which was at the given revision, with an empty
    /// range.
    /// </summary>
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
        new(RetainedHistory.From(state.Held), SnapshotHolds.From(state.SnapshotHolds),
            RequestedCompaction: new Revision(state.RequestedCompaction), SkippedRevisions.From(state.Skipped),
            state.SessionFloor, state.Migration is { } migration ? new RangeMigration(migration) : null,
            DiscardedRevision: new Revision(state.DiscardedRevision));

    private static Revision Greater(Revision one, Revision other) => one > other ? one : other;
}
